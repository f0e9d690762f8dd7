#!/usr/bin/env python3
"""The HTTP API, the metrics and the names in C and C++ of the previous release are still there.

A name may be missing only if the changelog's table "Removed names" lists it.
With `--record DIRECTORY`, this script writes the HTTP API and the metrics of COTERIE there instead, for tools/build_released.
"""

import json
import os
import pathlib
import re
import shutil
import sys

sys.path.append(str(pathlib.Path(__file__).resolve().parent.parent / "integration"))
import cpp_names  # noqa: E402
from api import monitoring, over_socket  # noqa: E402
from nodes import check, cluster, eventually, finish, skip, workspace  # noqa: E402
from ports import free_ports  # noqa: E402
from released import COMMIT, ROOT, VERSION, export, released, upgrade_notes  # noqa: E402

PROSE = {"description", "remedy", "summary", "title", "version"}


def lost(then, now, path=()):
    """Returns the path of each part of a released OpenAPI document that today's lacks."""
    if isinstance(then, dict) and isinstance(now, dict):
        if any(not lost(then, choice) for choice in now.get("anyOf", []) + now.get("oneOf", [])):
            return []  # The schema has become one of several alternatives.
        return [part for key, value in then.items() if not (key in PROSE and isinstance(value, str))
                for part in lost(value, now.get(key), (*path, key))]
    if isinstance(then, list) and isinstance(now, list):
        return [(*path, item.get("name", str(item)) if isinstance(item, dict) else item) for item in then if all(lost(item, other) for other in now)]
    return [] if then == now else [path]


def served(folder):
    """The OpenAPI document and the metric names of a node."""
    c, port = cluster(folder, "a"), free_ports(1)[0]
    try:
        c.start("a", "--bootstrap", "single", "--http", f"127.0.0.1:{port}")
        c.start("b", "--non-voter")
        check("the nodes are ready", c.all_ready("ab"))
        c.must("a", "queue", "add", "mail", "t", "m")
        api = over_socket(c.folder / "a" / "api.sock")
        api.request("GET", "/v1/openapi.json")
        document = json.load(api.getresponse())
        # These series begin with the first completed request, and with the first probe of a peer.
        late = ("coterie_api_request_duration_seconds", "coterie_round_trip_seconds")
        status, metrics, _ = eventually(lambda: monitoring(port, "/metrics"), lambda got: all(name in got[1] for name in late))
        assert status == 200, metrics
        return document, re.findall(r"^(?:# TYPE )?(\w+)", metrics, re.M)
    finally:
        c.end()


def record(directory: pathlib.Path) -> None:
    with workspace("coterie-interfaces-") as folder:
        document, metrics = served(folder)
    (directory / "openapi.json").write_text(json.dumps(document, indent=1))
    (directory / "metrics.txt").write_text("\n".join(sorted(set(metrics))))


def removed_in(interface: str) -> list[str]:
    """Returns the column "Removed" of each row that concerns the interface."""
    table = upgrade_notes().partition("#### Removed names")[2]
    return [removed for interfaces, removed in re.findall(r"^\| (.*?) \| (.*?) \|", table, re.M) if re.search(interface, interfaces)]


def is_removed_from_api(path: tuple[str, ...]) -> bool:
    """A row must also name the field of an enumeration's value, and the route of any part of one, because others may have the same name."""
    names = [path[-3], path[-1]] if path[-2] == "enum" else [path[-1]]
    if path[0] == "paths":
        names.append(path[1].replace("{name}", "NAME"))
    return any(all(f"`{name}`" in row for name in names) for row in removed_in("HTTP"))


def is_listed_as_removed(name: str, interface: str) -> bool:
    """In a row such as "`journal::keep`, `async_keep`", the class also applies to the later names. A removed class includes its members."""
    *scopes, member = name.removeprefix("coterie::").removeprefix("::").split("::")
    for removed in removed_in(interface):
        scope: list[str] = []
        for listed in re.findall(r"`([\w:]+)", removed):
            *own_scope, last = listed.split("::")
            scope = own_scope or scope
            if last in scopes and not own_scope or last == member and scope == scopes:
                return True
    return False


def check_names(folder: pathlib.Path) -> None:
    if not shutil.which("doxygen"):
        skip("the names in C and C++", "doxygen is not installed")
        return
    names, missing = cpp_names.compare(folder / "sources/include", ROOT / "include", folder / "doxygen")
    samples = {"coterie::queue::dead_letters", "coterie::job_options::keep", "coterie::cache::remove_tagged", "::coterie_campaign", "::COTERIE_RETRY"}
    check("the comparison sees functions, data members, templates and enumerators", samples <= names, samples - names)
    unlisted = sorted(name for name in missing if not is_listed_as_removed(name, r"\bC\b"))
    check(f"the {len(names)} names in C and C++ of {VERSION} are there", not unlisted, unlisted)


def check_node(folder: pathlib.Path) -> None:
    [record] = map(pathlib.Path, released(folder, "openapi.json", only=COMMIT).values())
    document, metrics = served(folder)
    missing = [path for path in lost(json.loads(record.read_text()), document) if not is_removed_from_api(path)]
    check(f"the HTTP API of {VERSION} is there", not missing, missing)
    names = set(record.with_name("metrics.txt").read_text().split())
    unlisted = sorted(name for name in names - set(metrics) if not is_listed_as_removed(name, "Metrics"))
    check(f"the {len(names)} metrics of {VERSION} are there", names and not unlisted, unlisted)


def main() -> None:
    with workspace("coterie-interfaces-") as name:
        folder = pathlib.Path(name)
        export(folder / "sources", "include")
        check_names(folder)
        if COMMIT in os.environ.get("COTERIE_RELEASED", ""):
            check_node(folder)
        else:
            skip("the HTTP API and the metrics", f"COTERIE_RELEASED does not name version {VERSION}")


if sys.argv[1:2] == ["--record"]:
    record(pathlib.Path(sys.argv[2]))
else:
    main()
finish()
