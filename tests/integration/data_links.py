#!/usr/bin/env python3
"""A node survives the deletion of a symbolic link in the path to its data, as when a deploy prunes an old release."""

import os
import pathlib
import shutil
import subprocess

from api import door
from managed_apps import Application, cli, must, next_node, node_pid, run_parts, single, told
from nodes import COTERIE, check, eventually, same


def release(folder: pathlib.Path, number: int, shared: str = "shared") -> pathlib.Path:
    """Creates a release whose `var` is a link to a shared directory."""
    (folder / shared).mkdir(parents=True, exist_ok=True)
    (folder / str(number)).mkdir()
    (folder / f"{number}/var").symlink_to(folder / shared)
    return folder / str(number)


def check_pruned(what: str, pruned: pathlib.Path, data: pathlib.Path) -> None:
    """Deletes the release, and waits until the node has looked after its sockets again."""
    shutil.rmtree(pruned)
    (data / "api.sock").unlink()
    eventually((data / "api.sock").is_socket)
    must(data, "kv", "put", "release", "new")
    same(f"{what} serves its sockets", door(data / "api.sock")("GET", "values/release").body, b"new")
    same(f"{what} names its real directory", door(data / "api.sock")("GET", "directories").body["data"], str(data.resolve()))
    same(f"{what} has no warning", told(data, "status")["warnings"], [])
    findings = cli(data, "doctor", "--json")
    check(f"doctor finds the data of {what}", f"{pruned}/" not in findings, findings)


def managed(folder: pathlib.Path, relative: bool) -> None:
    what = f"a managed node with {'a relative' if relative else 'an absolute'} path"

    def start(code: pathlib.Path, **more: object) -> Application:
        return Application(single("var/node" if relative else code / "var/node", **more), cwd=code)

    old, new, data = release(folder, 1), release(folder, 2), folder / "shared/node"
    first = start(old)
    pid = first.ready()["pid"]
    second = start(new)
    second.ready()
    first.close()
    check_pruned(what, old, data)
    late = start(new)
    same(f"{what} admits a new process", late.ready()["pid"], pid)
    (folder / "blocked.sock").mkdir()
    failing = start(new, read_socket=folder / "blocked.sock")
    failing.ready()
    for process in (second, late):
        process.close()
    eventually(lambda: failing.logged("the updated node could not start") and told(data, "status").get("ready"))
    same(f"{what} resumes after a failed update", [node_pid(data), cli(data, "kv", "get", "release"), old.exists()], [pid, "new", False])
    updated = start(new, tag={"release": "2"})
    updated.ready()
    failing.close()
    next_node(data, pid)
    same(f"{what} is updated", cli(data, "kv", "get", "release"), "new")
    updated.close()


def absolute_path(folder: pathlib.Path) -> None:
    managed(folder, relative=False)


def relative_path(folder: pathlib.Path) -> None:
    managed(folder, relative=True)


def foreground(folder: pathlib.Path) -> None:
    old, data = release(folder, 1), folder / "shared/node"
    with open(folder / "node.log", "wb") as log:
        node = subprocess.Popen([COTERIE, "run", "--bind", "127.0.0.1:0", "--bootstrap", "single", "--data", old / "var/node"], stderr=log)
    try:
        eventually(lambda: told(data, "status").get("ready"))
        check_pruned("coterie run", old, data)
    finally:
        node.terminate()
    same("it stops gracefully", node.wait(), 0)
    check("and removes its sockets", not os.path.lexists(data / "control.sock"))


def short_link(folder: pathlib.Path) -> None:
    """Only the link makes the path short enough for a socket. Other containers need the socket itself in that directory."""
    old, new = (release(folder, number, "s" * 120) for number in (1, 2))
    data = new / "var/node"
    first = Application(single(old / "var/node"))
    first.ready()
    check("a short link keeps the sockets in the data directory", not (data / "api.sock").is_symlink())
    second = Application(single(data))
    same("and the application gets that link", second.ready()["data"], str(data))
    first.close()
    check_pruned("a node with a long real path", old, data)
    second.close()


def long_link(folder: pathlib.Path) -> None:
    """Clients can follow a link in place of a socket, but cannot connect to a socket by a path that is too long."""
    data = release(folder / ("l" * 120), 1, "../shared") / "var/node"
    application = Application(single(data))
    application.ready()
    check("a long link keeps links to the sockets in the data directory", (data / "api.sock").is_symlink())
    application.close()


def parent_of_link(folder: pathlib.Path) -> None:
    data = release(folder, 1) / "var/../node"
    application = Application(single(data))
    application.ready()
    check("a path with .. after a link leads to the node", told(data, "status").get("ready"))
    application.close()


if __name__ == "__main__":
    run_parts(absolute_path, relative_path, foreground, short_link, long_link, parent_of_link)
