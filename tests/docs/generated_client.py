#!/usr/bin/env python3
"""Follows "Generate a client from OpenAPI" in docs/how-to/use-the-http-api.md against a real node, with the latest generator.

usage: COTERIE=path/to/coterie generated_client.py
"""

import pathlib
import re
import sys

sys.dont_write_bytecode = True
ROOT = pathlib.Path(__file__).resolve().parents[2]
sys.path += [str(ROOT / "tests" / folder) for folder in ("integration", "clients")]

from client_builds import missing_node, require, run, skip  # noqa: E402
from nodes import cluster, finish, same, workspace  # noqa: E402
from ports import free_ports  # noqa: E402


def main():
    if why := missing_node():
        skip(why)
    section = (ROOT / "docs/how-to/use-the-http-api.md").read_text().split("## Generate a client from OpenAPI")[1].split("\n## ")[0]
    generate, program, execute, expected = re.findall(r"^```\w+\n(.*?)^```", section, re.M | re.S)
    with workspace() as name:
        c, app, address = cluster(name, "a"), pathlib.Path(name) / "app", f"127.0.0.1:{free_ports(1)[0]}"
        try:
            c.start("a", "--api", address, "--bootstrap", "single")
            c.all_ready("a")
            variables = {"COTERIE_URL": f"http://{address}", "COTERIE_TOKEN": c.must("a", "token", "add", "shop", "--role", "write").strip()}
            app.mkdir()
            (app / "package.json").write_text("{}")
            (app / "shop.mts").write_text(program)
            require("the types are generated", *run(app, "bash", "-ec", generate, **variables))
            same("the program passes the type check, and prints what the page shows", run(app, "bash", "-ec", execute, **variables), (True, expected))
        finally:
            c.end()
    finish()


if __name__ == "__main__":
    main()
