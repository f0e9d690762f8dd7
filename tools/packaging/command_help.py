"""Parses the --help of the coterie CLI and all its commands. tools/coterie/words/help_formatter.hpp defines the layout."""

import dataclasses
import re
import subprocess


@dataclasses.dataclass
class Word:
    """An option or a positional argument."""
    name: str  # "--config", "NAME"
    value: str  # the placeholder for an option's value, e.g. "FILE"; empty for a flag
    text: str
    notes: dict[str, str]  # "[default: 5s] [required]" becomes {"default": "5s", "required": ""}
    heading: str

    def sentences(self) -> str:
        """Returns the description, followed by each note as a sentence."""
        notes = [kind.capitalize() + (f": {value}" if value else "") for kind, value in self.notes.items()]
        return ". ".join([self.text, *notes]) + "."


@dataclasses.dataclass
class Command:
    path: list[str]  # ["job", "add"]; empty for coterie itself
    text: str
    usage: str
    options: list[Word] = dataclasses.field(default_factory=list)
    arguments: list[Word] = dataclasses.field(default_factory=list)
    commands: list[str] = dataclasses.field(default_factory=list)
    paragraphs: list[str] = dataclasses.field(default_factory=list)
    examples: list[str] = dataclasses.field(default_factory=list)


NOTE = re.compile(r" \[(default|values|range|required|requires|conflicts with)(?:: (.*?))?\]")


def word_of(row: str, heading: str) -> Word:
    match = re.fullmatch(r"  (?:-\w, )?(\S+)(?: (\S.*?))? {2,}(\S.*)", row)
    if match is None:
        raise ValueError(f"expected a name and a description under '{heading}' in --help, but found: {row}")
    return Word(match[1], match[2] or "", NOTE.sub("", match[3]), dict(NOTE.findall(match[3])), heading)


def parse(path: list[str], page: str) -> Command:
    """Parses one help page. Raises ValueError for an unknown section or a row without a description."""
    text, usage, *blocks = page.rstrip().split("\n\n")
    command = Command(path, text.replace("\n", " "), " ".join(usage.split()[2 + len(path):]))
    for block in blocks:
        heading, *rows = re.sub(r"(?: \\)?\n {3,}", " ", block).split("\n")
        heading = heading.removesuffix(":")
        if "\n  " not in block:
            command.paragraphs.append(block.replace("\n", " "))
        elif heading == "Examples":
            command.examples = [row.strip() for row in rows]
        elif heading == "Arguments":
            command.arguments = [word_of(row, heading) for row in rows]
        elif heading.lower().endswith("commands"):
            command.commands += [word_of(row, heading).name for row in rows]
        elif not heading.lower().endswith("options"):
            raise ValueError(f"coterie {' '.join(path)} --help has an unknown section: {heading}")
        elif heading != "Global options":
            command.options += [word_of(row, heading) for row in rows]
    return command


def output(program: str, *arguments: str) -> str:
    return subprocess.run([program, *arguments], capture_output=True, text=True, check=True).stdout


def ask(program: str, path: list[str]) -> list[Command]:
    """Returns the command at `path`, followed by all commands below it."""
    command = parse(path, output(program, *path, "--help"))
    return [command] + [below for name in command.commands for below in ask(program, [*path, name])]


def version(program: str) -> str:
    return output(program, "--version").split()[-1]
