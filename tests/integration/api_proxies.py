#!/usr/bin/env python3
"""A hold through nginx, with its usual settings, and through HAProxy."""

import subprocess

from api import door
from nodes import check, cluster, eventually, finish, same, workspace
from ports import free_ports
from proxies import find_balancers


def behind_proxies(nodes, port, token, programs, environment):
    for program, at in zip(("nginx", "haproxy"), free_ports(2)):
        path, file = programs[program], nodes.folder / f"{program}.conf"
        if program == "nginx":
            places = "".join(f"{kind}_temp_path {nodes.folder}/t;" for kind in ("client_body", "proxy", "fastcgi", "uwsgi", "scgi"))
            file.write_text(f"daemon off; master_process off; pid {nodes.folder}/pid; events {{}} http {{ access_log off; {places}"
                            f"server {{ listen 127.0.0.1:{at}; location / {{ proxy_pass http://127.0.0.1:{port}; }} }} }}")
        else:
            file.write_text(f"listen api\n mode http\n option abortonclose\n timeout connect 5s\n timeout client 30s\n timeout server 30s\n"
                            f" bind 127.0.0.1:{at}\n server a 127.0.0.1:{port}\n")
        proxy = subprocess.Popen([path, "-e", "stderr", "-c", file] if program == "nginx" else [path, "-db", "-f", file], env=environment)
        try:
            def hold(at=at, program=program):
                try:
                    return door(at, token)("POST", f"locks/{program}")
                except ConnectionRefusedError:
                    return None
            held = eventually(hold, lambda got: got and got.status == 200)
            watch = door(at, token)("GET", f"values/{program}", watch=True)
            lines = [held.line(), watch.line(), watch.line()]
            eventually(lambda: nodes.run("a", "kv", "put", program, "1")[0] == 0)
            same(f"lines pass {program} as they come", [x["type"] for x in (*lines, watch.line())], ["held", "reset", "listed", "put"])
            watch.close()
            held.close()
            check(f"and closing does, by {program}", eventually(lambda: door(port, token)("POST", f"locks/{program}", wait_ms=30_000).status == 200))
        finally:
            proxy.kill()
            proxy.wait()


def main():
    with workspace() as folder:
        programs, environment = find_balancers(folder)
        nodes, port = cluster(folder, "a"), free_ports(1)[0]
        try:
            nodes.start("a", "--bootstrap", "single")
            nodes.wait(1)
            token = nodes.must("a", "token", "add", "far").strip()
            # HAProxy resets the connection instead of closing it, so the lock lasts until its lease ends.
            nodes.stop("a")
            nodes.start("a", "--api", f"127.0.0.1:{port}", "--session-ttl", "2s")
            nodes.wait(1)
            behind_proxies(nodes, port, token, programs, environment)
        finally:
            nodes.end()
    finish()


if __name__ == "__main__":
    main()
