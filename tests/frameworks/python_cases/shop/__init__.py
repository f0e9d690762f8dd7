"""The application that the cases run."""
