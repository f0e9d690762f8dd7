"""The manual pages: coterie(1) from what the command says of itself, coterie.toml(5) from the sample file."""

import itertools
import re

from command_help import Command, Word


def roff(text: str) -> str:
    text = text.replace("\\", "\\e").replace("-", "\\-")
    return re.sub(r"^(?=[.'])", r"\\&", text, flags=re.M)


def word(w: Word) -> str:
    return "\n".join([".TP", f"\\fB{roff(w.name)}\\fR {roff(w.value)}".rstrip(), roff(w.sentences())])


def section(command: Command) -> list[str]:
    lines = [f'.SS "coterie {roff(" ".join(command.path))} {roff(command.usage)}"', roff(command.text) + ".", *map(roff, command.paragraphs)]
    for heading, words in itertools.groupby(command.arguments + command.options, lambda w: w.heading):
        if heading.endswith(" options"):
            lines += [".PP", f"\\fI{roff(heading)}\\fR"]
        lines += [word(w) for w in words if w.name != "--help"]
    if command.examples:
        lines += [".PP", "Examples:", ".nf", *(roff(line).replace("'", "\\(aq") for line in command.examples), ".fi"]
    return lines


def exit_statuses(scripts: str) -> list[str]:
    """Converts the tables under "Exit statuses" in docs/how-to/scripting.md."""
    text = scripts.partition("\n## Exit statuses\n")[2].partition("\n## ")[0]
    rows = re.findall(r"^\| (\d.*?) \| (.*) \|$", text.replace("`", ""), re.M)
    if not rows:
        raise ValueError("docs/how-to/scripting.md has no table of exit statuses")
    return [line for status, meaning in rows for line in (".TP", status, roff(meaning))]


def command_page(commands: list[Command], version: str, scripts: str) -> str:
    top = commands[0]
    lines = [f'.TH COTERIE 1 "" "coterie {version}" "User Commands"', ".SH NAME",
             "coterie \\- " + roff(top.text.partition(": ")[2]), ".SH SYNOPSIS", f"\\fBcoterie\\fR {roff(top.usage)}",
             ".SH OPTIONS", "These global options apply to every command.", *[word(o) for o in top.options], ".SH COMMANDS"]
    for command in commands[1:]:
        if not command.commands:
            lines += section(command)
    lines += [".SH EXIT STATUS", *exit_statuses(scripts), ".SH SEE ALSO", ".BR coterie.toml (5)"]
    return "\n".join(lines) + "\n"


def settings_page(sample: str, version: str) -> str:
    """Each paragraph of the sample: its comments as text, its settings as they stand there."""
    lines = [f'.TH COTERIE.TOML 5 "" "coterie {version}" "File Formats"', ".SH NAME",
             "coterie.toml \\- configuration file of a coterie node", ".SH DESCRIPTION"]
    for number, paragraph in enumerate(sample.strip().split("\n\n")):
        if number == 1:
            lines.append(".SH SETTINGS")
        lines.append(".PP")
        for line in paragraph.split("\n"):
            if line.startswith("# "):
                lines.append(roff(line[2:]))
            else:
                lines += [".RS", ".nf", f"\\fB{roff(line.removeprefix('#'))}\\fR", ".fi", ".RE"]
    return "\n".join([*lines, ".SH SEE ALSO", ".BR coterie (1)"]) + "\n"
