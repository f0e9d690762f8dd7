"""The managed node: this process's `coterie attach` command, and the settings that it gets."""
