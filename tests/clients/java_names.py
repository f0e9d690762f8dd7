"""Compares the names in the Java client's sources with the CLI's help and with the table of aliases."""

import pathlib
import re
import subprocess

from nodes import COTERIE, check

ROOT = pathlib.Path(__file__).resolve().parents[2]
PACKAGE = ROOT / "src/clients/java/src/main/java/coterie"
OLDER_FORM = "Superseded by {@link "
# Each option of the command must be a method of one of these classes, or a parameter of such a method.
CLASSES = {
    "cache invalidate": ["Caches"],
    "job add": ["JobConfig"],
    "journal append": ["Journal"],
    "kv add": ["Values", "Transaction"],
    "kv get": ["Values"],
    "kv put": ["WriteOptions"],
    "lock exec": ["LockOptions"],
    "queue add": ["QueueItem", "WorkQueue"],
    "queue entries": ["EntryFilter"],
    "queue set": ["QueueOptions", "QueueControls"],
    "queue work": ["WorkQueue", "Result"],
}
# Java expresses these options differently.
COUNTERPARTS = {
    "job add --param": "JobConfig.withParameter",
    "job add --replace": "Scheduler.putJob",
    "job add --tag": "JobConfig.tags",
    "journal append --fence": "Journal.guard",
    "journal append --lock": "Journal.guard",
    "kv add --fence": "Transaction.guard",
    "kv add --lock": "Transaction.guard",
    "kv put --fence": "WriteOptions.guard",
    "kv put --lock": "WriteOptions.guard",
    "lock exec --wait": "LockOptions.waitAtMost",
    "queue add --binary": "QueueItem.ofBytes",
    "queue add --max-wait": "WorkQueue.wait",
    "queue entries --state": "EntryFilter.states",
}
# These options only limit the command's output, or say when it exits.
CLI_ONLY = {"queue entries --all", "queue entries --max", "queue work --drain"}


def methods(name: str) -> list[tuple[str, str, list[str]]]:
    """Returns the name, the Javadoc and the parameter names of each documented public method of the class."""
    found = re.findall(r"/\*\*((?:(?!\*/).)*)\*/\s+public [^(){};]*?(\w+)\(([^)]*)\)", (PACKAGE / f"{name}.java").read_text(), re.S)
    return [(method, javadoc.lstrip("\n *"), re.findall(r"(\w+)(?:,|$)", parameters)) for javadoc, method, parameters in found]


def standard_names(name: str) -> set[str]:
    return {word for method, javadoc, parameters in methods(name) if not javadoc.startswith(OLDER_FORM) for word in (method, *parameters)}


def cli_options(command: str) -> list[str]:
    usage = subprocess.check_output([COTERIE, *command.split(), "--help"], text=True)
    return [f"{command} {option}" for option in re.findall(r"^  (--[a-z-]+)", usage, re.M)]


def has_counterpart(option: str) -> bool:
    if option in COUNTERPARTS:
        owner, name = COUNTERPARTS[option].split(".")
        return name in standard_names(owner)
    command, words = option.split(" --")
    name = re.sub("-(.)", lambda dash: dash[1].upper(), words)
    return any(name in standard_names(owner) for owner in CLASSES[command])


def older_forms() -> list[tuple[str, str]]:
    """Returns the class and method of each older name in the table of aliases."""
    forms = []
    for cell in re.findall(r"^\| Java \|.*\| (.*) \|$", (ROOT / "docs/reference/aliases.md").read_text(), re.M):
        owner = re.findall(r"`(\w+)\.", cell)[0]
        forms += [(owner, method) for method in re.findall(r"`(?:\w+\.)?(\w+)(?:\(\))?`", cell)]
    return forms


def is_marked(owner: str, name: str) -> bool:
    overloads = [javadoc for method, javadoc, _ in methods(owner) if method == name]
    return bool(overloads) and all(javadoc.startswith(OLDER_FORM) for javadoc in overloads)


def check_names() -> None:
    options = {option for command in CLASSES for option in cli_options(command)}
    missing = sorted(option for option in options - CLI_ONLY if not has_counterpart(option))
    check(f"the client has a counterpart of {len(options - CLI_ONLY)} options of the CLI", not missing, missing)
    unknown = {*COUNTERPARTS, *CLI_ONLY} - options
    check("the CLI has every option that is listed as an exception", not unknown, unknown)
    forms = older_forms()
    unmarked = [form for form in forms if not is_marked(*form)]
    check(f"the Javadoc of {len(forms)} older forms begins with their replacement", bool(forms) and not unmarked, unmarked)
