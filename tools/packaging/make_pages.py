#!/usr/bin/env python3
"""Writes the completions, sample settings and manual pages of a built coterie command.

usage: make_pages.py COTERIE SCRIPTING.md DIRECTORY
"""

import pathlib
import sys

import command_help
import man_pages


def main(program: str, scripts: str, directory: str) -> None:
    commands = command_help.ask(program, [])
    version = command_help.version(program)
    sample = command_help.output(program, "config", "--sample")
    pages = {
        "coterie": command_help.output(program, "completion", "bash"),
        "_coterie": command_help.output(program, "completion", "zsh"),
        "coterie.fish": command_help.output(program, "completion", "fish"),
        "coterie.1": man_pages.command_page(commands, version, pathlib.Path(scripts).read_text(encoding="utf-8")),
        "coterie.toml.5": man_pages.settings_page(sample, version),
        "coterie.toml": sample,
    }
    for name, text in pages.items():
        pathlib.Path(directory, name).write_text(text, encoding="utf-8")


if __name__ == "__main__":
    if len(sys.argv) != 4:
        sys.exit(__doc__)
    main(*sys.argv[1:])
