#!/usr/bin/env python3
"""Checks each "yes" and "no" in docs/reference/interfaces.md against the names that the interfaces have.

The names come from the public headers, the clients' sources, and the generated references of the HTTP API and the CLI."""

import pathlib
import re
import sys
from collections.abc import Iterator

ROOT = pathlib.Path(__file__).resolve().parents[2]
COLUMNS = {"C": ["C"], "C++": ["C++"], "Clients": ["Python", "TypeScript", "Java"], "HTTP": ["HTTP"], "CLI": ["CLI"]}

# An interface has a feature if one of its names matches. Each pattern also covers the name that a missing feature would probably get.
PATTERNS = {
    "Run a node": r"^(coterie_node_start|node_settings|start|coterie run)$",
    "Use a node in another process": r"^(\w*connect|--node|GET /v1/status)$",
    "List and watch the members": r"watch_members|GET /v1/members|coterie members --watch",
    "Read the health conditions": r"health_condition|^conditions$|coterie status",
    "Read the quotas, and set those of the store": r"max.kv.keys|quotas$",
    "Passivate a node, also across restarts": r"passivate_until_activated|passive_until|passivate_node|update_node|PATCH /v1/node|coterie passivate",
    "Change a running node's tags": r"set_tags|node_tags|update_node|PATCH /v1/node|coterie tag",
    "Take a snapshot": r"save_snapshot|/v1/snapshot|cluster snapshot",
    "Restore a snapshot, or recover a cluster": r"restore_snapshot|/v1/restore|cluster restore",
    "Leave the cluster": r"(node_|node::|/v1/|coterie )leave$|leave_cluster",
    "Remove a member, or transfer the leadership": r"remove_member|DELETE /v1/members|coterie remove$",
    "Follow the cluster's events": r"(^|node_|watch_|/v1/|coterie )events$",
    "Manage API tokens": r"(add|create)_token|POST /v1/tokens|token add",
    "Rotate the cluster key": r"install_key|key.install|/v1/keys",
    "List and watch client instances": r"instances$",
    "Passivate or revoke an instance": r"passivate_instance|PATCH /v1/instances|instance passivate",
    "Exclusive locks with fencing tokens": r"^(coterie_lock|lock|POST /v1/locks/.*|coterie lock exec)$",
    "Shared locks and semaphores": r"semaphore|permits",
    "Break a lock": r"break_lock|lock.break|DELETE /v1/locks",
    "Leader election": r"campaign|POST /v1/elections|coterie lead$",
    "Read, write, list and watch keys": r"kv.watch|watch_all|watch_key|GET /v1/values$",
    "List one revision in pages": r"kv_pages|^snapshot$|/v1/views|kv list --view",
    "Stale reads": r"stale_get|^stale$|kv get --stale",
    "Ephemeral keys": r"ephemeral|ends_with_node",
    "Transactions with queues, journals and a delivery": r"if.current|transaction_delivery",
    "The condition that a key exists": r"txn_if_exists|^if_exists$|existence_condition|kv txn --if-exists",
    "Add entries and work on them": r"(^|queue.)work$|/v1/work/queues",
    "Set a queue's options": r"queue_set_options|queue_options|dedup.window",
    "Pause a queue, or set its rate limit and other controls": r"rate.limit",
    "An entry's own priority, expiry and timeout": r"priority",
    "Add entries in bulk": r"add_all|pass_a_vector_of_items|queue.batch|queue add$",
    "Inspect and retry entries and dead letters": r"retry_all|POST /v1/aside|queue retry",
    "An entry's progress and result": r"result.ttl|queue.wait",
    "Postpone an entry": r"postpone",
    "`traceparent`": r"traceparent",
    "`tracestate`": r"tracestate|queue add --traceparent",
    "Middleware": r"middleware",
    "Append, read and follow": r"(^|journal.)follow$|GET /v1/journals/",
    "Consumers with stored cursors": r"consumers",
    "Set the maximum message length": r"max_message_length|journal_patch|journal allow",
    "Index feeds": r"index.feed",
    "List the journals": r"list_journals|journal.list$|GET /v1/cluster$",
    "Schedule, read, control and run jobs": r"schedule_job|job_schedule|^runner$|job add",
    "Create a node's local jobs": r"coterie_job_text|run_mode|schedule_local|job add --local|/v1/local-jobs",
    "Compute a schedule's next times": r"next_(run|times)|POST /v1/schedule|job.next",
    "Invalidate a cache": r"invalidate",
    "Watch a cache's invalidations": r"cache.watch|^invalidation$|GET /v1/caches/",
    "Caches that store and load values": r"cached_reference",
    "Publish and subscribe": r"publish|POST /v1/messages|coterie send",
    "Request and reply": r"(^|coterie.)ask$|/v1/questions",
    "Atomic reads and writes of shared files": r"atomic_write",
}


def identifiers(folder: str, *globs: str) -> set[str]:
    """Returns the identifiers in snake_case, except for those in comments and strings, and the members that the code only uses."""
    files = [file for glob in globs for file in (ROOT / folder).glob(glob)]
    names = set()
    for file in files:
        comments = r'""".*?"""|#[^\n]*' if file.suffix == ".py" else r"/\*.*?\*/|//[^\n]*"
        code = re.sub(comments + r'|"(?:\\.|[^"\\\n])*"', "", file.read_text(encoding="utf-8"), flags=re.S)
        names |= {re.sub(r"(?<=[a-z])(?=[A-Z])", "_", name).lower() for name in re.findall(r"(?<![\w.])\w+", code)}
    return names


def reference(page: str) -> str:
    return (ROOT / "docs/reference" / page).read_text(encoding="utf-8")


def http_names() -> set[str]:
    """Returns the routes, and the names of parameters, schemas and fields."""
    names = re.findall(r"(?:`|\*\*)([A-Z]+ /v1/[^`]+|[\w-]+)\??(?:`|\*\*)", reference("http-api.md"))
    return {name if " " in name else name.lower() for name in names}


def cli_names() -> Iterator[str]:
    """Yields each command, and each of its options after the command."""
    command = ""
    for line in reference("cli.md").splitlines():
        if line.startswith("#"):
            command = "".join(re.findall(r"coterie .*", line))
            yield command
        elif option := re.match(r"- `(--[\w-]+)", line):
            yield f"{command} {option[1]}".strip()


def main() -> int:
    names = {
        "C": identifiers("include/coterie", "coterie.h"),
        "C++": identifiers("include/coterie", "*.hpp") | {f"node::{name}" for name in identifiers("include/coterie", "node.hpp")},
        "Python": identifiers("src/clients/python/coterie", "__init__.py", "records.py", "aio/*.py"),
        "TypeScript": identifiers("src/clients/typescript/src", "index.ts", "services/*.ts"),
        "Java": identifiers("src/clients/java/src/main/java/coterie", "*.java"),
        "HTTP": http_names(),
        "CLI": set(cli_names()),
    }
    table = [line[2:-2].split(" | ") for line in reference("interfaces.md").splitlines() if line.startswith("| ")]
    rows = {feature: cells for feature, *cells in table if cells != list(COLUMNS)}
    wrong = [f"{feature}: it needs both a row and a pattern" for feature in sorted(rows.keys() ^ PATTERNS.keys())]
    passed = 0
    for feature in sorted(rows.keys() & PATTERNS.keys()):
        for interfaces, cell in zip(COLUMNS.values(), rows[feature], strict=True):
            for interface in interfaces:
                found = sorted(name for name in names[interface] if re.search(PATTERNS[feature], name))
                if cell.partition(",")[0] == ("yes" if found else "no"):
                    passed += 1
                else:
                    wrong.append(f"{feature}: the page says '{cell}', but {interface} has {found or 'no matching name'}")
    for finding in wrong:
        print("failed", finding)
    print(f"{passed} passed, {len(wrong)} failed")
    return 1 if wrong else 0


if __name__ == "__main__":
    sys.exit(main())
