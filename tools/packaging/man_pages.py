"""The manual pages: coterie(1) from what the command says of itself, coterie.toml(5) from the sample file."""

import re

from command_help import Command, Word


def roff(text: str) -> str:
    text = text.replace("\\", "\\e").replace("-", "\\-")
    return re.sub(r"^(?=[.'])", r"\\&", text, flags=re.M)


def word(w: Word) -> str:
    value = " ".join(part for part in (w.value, "{" + ",".join(w.choices) + "}" if w.choices else "") if part)
    notes = [f"Default: {w.default}."] if w.default else []
    notes += ["Required."] if w.required else []
    text = w.text + ("." if w.text and notes else "")
    return "\n".join([".TP", f"\\fB{roff(w.name)}\\fR {roff(value)}".rstrip(), roff(" ".join([text, *notes]).strip()) or "\\&"])


def section(command: Command) -> list[str]:
    lines = [f'.SS "coterie {roff(" ".join(command.path))} {roff(command.usage)}"', roff(command.text) + "."]
    lines += [word(w) for w in command.arguments + [o for o in command.options if o.name != "--help"]]
    if command.footer:
        lines += [".PP", ".nf", roff(command.footer), ".fi"]
    return lines


def exit_statuses(scripts: str) -> list[str]:
    """The table of docs/how-to/scripting.md."""
    table = re.search(r"^## Exit statuses\n\n(\|.*)\n.*\n(\|.*)\n", scripts, re.M)
    if table is None:
        raise ValueError("docs/how-to/scripting.md has no table of exit statuses")
    numbers, meanings = ([cell.strip() for cell in row.strip("|").split("|")] for row in table.groups())
    return [line for n, m in zip(numbers, meanings) for line in (".TP", n, roff(m))]


def command_page(commands: list[Command], version: str, scripts: str) -> str:
    top = commands[0]
    lines = [f'.TH COTERIE 1 "" "coterie {version}" "User Commands"', ".SH NAME",
             "coterie \\- " + roff(top.text.partition(": ")[2]), ".SH SYNOPSIS", f"\\fBcoterie\\fR {roff(top.usage)}",
             ".SH OPTIONS", "Each command takes these as well.", *[word(o) for o in top.options], ".SH COMMANDS"]
    for command in commands[1:]:
        if not command.commands:
            lines += section(command)
    lines += [".SH EXIT STATUS", *exit_statuses(scripts), ".SH SEE ALSO", ".BR coterie.toml (5)"]
    return "\n".join(lines) + "\n"


def settings_page(sample: str, version: str) -> str:
    """Each paragraph of the sample: its comments as text, its settings as they stand there."""
    lines = [f'.TH COTERIE.TOML 5 "" "coterie {version}" "File Formats"', ".SH NAME",
             "coterie.toml \\- settings of a coterie node", ".SH DESCRIPTION"]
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
