"""Compares the names in the Java client's sources with the CLI's help."""

import pathlib
import re
import subprocess

from nodes import COTERIE, check

ROOT = pathlib.Path(__file__).resolve().parents[2]
PACKAGE = ROOT / "src/clients/java/src/main/java/coterie"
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
    "job add --params": "JobConfig.withParameters",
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
CLI_ONLY = {"queue entries --all", "queue entries --max", "queue work --drain", "queue work --drain-timeout"}


def names_in(owner: str) -> set[str]:
    """Returns the names and the parameter names of the class's documented public methods."""
    found = re.findall(r"\*/\s+public [^(){};]*?(\w+)\(([^)]*)\)", (PACKAGE / f"{owner}.java").read_text())
    return {word for method, parameters in found for word in (method, *re.findall(r"(\w+)(?:,|$)", parameters))}


def cli_options(command: str) -> list[str]:
    usage = subprocess.check_output([COTERIE, *command.split(), "--help"], text=True)
    return [f"{command} {option}" for option in re.findall(r"^  (--[a-z-]+)", usage, re.M)]


def has_counterpart(option: str) -> bool:
    if option in COUNTERPARTS:
        owner, name = COUNTERPARTS[option].split(".")
        return name in names_in(owner)
    command, words = option.split(" --")
    name = re.sub("-(.)", lambda dash: dash[1].upper(), words)
    return any(name in names_in(owner) for owner in CLASSES[command])


def check_names() -> None:
    options = {option for command in CLASSES for option in cli_options(command)}
    missing = sorted(option for option in options - CLI_ONLY if not has_counterpart(option))
    check(f"the client has a counterpart of {len(options - CLI_ONLY)} options of the CLI", not missing, missing)
    unknown = {*COUNTERPARTS, *CLI_ONLY} - options
    check("the CLI has every option that is listed as an exception", not unknown, unknown)
