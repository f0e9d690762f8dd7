"""HAProxy in HTTP mode, which sends each request to the next node."""

import contextlib
import http.client
import subprocess

from expect import equals
from ports import free_ports
from proxies import find_balancers
from testbed import Testbed
from waiting import eventually

CONFIGURATION = """global
    maxconn 400
defaults
    mode http
    timeout connect 5s
    timeout client 60s
    timeout server 60s
frontend clients
    bind 127.0.0.1:{port}
    monitor-uri /all-nodes-up
    monitor fail if {{ nbsrv(nodes) lt {count} }}
    default_backend nodes
backend nodes
    balance roundrobin
    option httpchk GET /health/ready
"""


class Balancer:
    def __init__(self, bed: Testbed) -> None:
        folder = bed.folder / "haproxy"
        folder.mkdir()
        programs, environment = find_balancers(str(folder))
        self.port = free_ports(1)[0]
        self.address = f"http://127.0.0.1:{self.port}"
        servers = "".join(f"    server {node} 127.0.0.1:{port} check port {bed.health_ports[node]}\n" for node, port in bed.ports.items())
        (folder / "haproxy.cfg").write_text(CONFIGURATION.format(port=self.port, count=len(bed.ports)) + servers)
        self.process = subprocess.Popen([programs["haproxy"], "-db", "-f", folder / "haproxy.cfg"], stdin=subprocess.DEVNULL, env=environment)

    def await_nodes(self) -> None:
        """Waits until all nodes pass their health checks."""
        def status() -> object:
            with contextlib.closing(http.client.HTTPConnection("127.0.0.1", self.port, timeout=10)) as connection:
                try:
                    connection.request("GET", "/all-nodes-up")
                    return connection.getresponse().status
                except OSError as error:
                    return error

        eventually(status, equals(200))

    def close(self) -> None:
        self.process.kill()
        self.process.wait()
