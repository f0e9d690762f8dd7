"""Tasks, waiting, clocks and data conversion, which all other layers use."""
