#!/usr/bin/env python3
"""A hold through nginx, with its usual settings, and through HAProxy."""

import subprocess
import tempfile

from api import door
from nodes import check, cluster, eventually, finish
from ports import free_ports
from proxies import find_balancers


def behind_proxies(nodes, port, programs, environment):
    token = nodes.run("a", "token", "add", "far")[1].strip()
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
            held = eventually(hold, 30)
            check(f"lines pass {program} as they come", held.line()["type"] == "held" and held.line(beats=True)["type"] == "beat")
            held.close()
            check(f"and closing does, by {program}", door(port, token)("POST", f"locks/{program}", wait_ms=30_000).status == 200)
        finally:
            proxy.kill()
            proxy.wait()


def main():
    with tempfile.TemporaryDirectory() as folder:
        programs, environment = find_balancers(folder)
        nodes, port = cluster(folder, "a"), free_ports(1)[0]
        try:
            nodes.start("a", "--bootstrap", "single", "--api", f"127.0.0.1:{port}")
            nodes.wait(1, seconds="60s")
            behind_proxies(nodes, port, programs, environment)
        finally:
            nodes.end()
    finish()


if __name__ == "__main__":
    main()
