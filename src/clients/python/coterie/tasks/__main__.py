"""Runs `coterie-worker` as `python -m coterie.tasks`."""

from ._command import main

if __name__ == "__main__":
    main()
