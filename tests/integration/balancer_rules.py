"""Checks a load balancer's routing and retry rules, using mock instances that can fail the first attempt of a write."""

import collections
import contextlib
import http.client
import http.server
import threading
import time

from nodes import check, same


class Instance(http.server.BaseHTTPRequestHandler):
    def respond(self, status):
        self.send_response(status)
        self.send_header("Content-Length", "0")
        self.send_header("Instance", self.server.server_address[0])
        self.end_headers()

    def do_GET(self):
        self.respond(200)

    def do_POST(self):
        self.rfile.read(int(self.headers["Content-Length"]))
        attempts = self.server.attempts[self.path]
        attempts.append(self.server.server_address)
        if len(attempts) > 1 or "Failure" not in self.headers:
            self.respond(200)
        elif self.headers["Failure"] != "disconnect":
            self.respond(int(self.headers["Failure"]))

    def log_message(self, *_):
        pass


@contextlib.contextmanager
def mock_instances(addresses):
    """Yields a mapping from each path to the instances that have received a write for it."""
    attempts = collections.defaultdict(list)
    with contextlib.ExitStack() as stack:
        for address in addresses:
            server = stack.enter_context(http.server.ThreadingHTTPServer(address, Instance))
            server.attempts = attempts
            threading.Thread(target=server.serve_forever, args=[0.05]).start()
            stack.callback(server.shutdown)
        yield attempts


def serving_instance(address, method, headers):
    with contextlib.closing(http.client.HTTPConnection(*address, timeout=20)) as connection:
        connection.request(method, "/", headers=headers)
        return connection.getresponse().headers["Instance"]


def check_routing(balancer, address, hosts):
    """Call this before check_retries(), because a load balancer avoids an instance that has just failed."""
    kinds = {"read": ("GET", {}), "write": ("POST", {}), "write with an idempotency key": ("POST", {"Idempotency-Key": "1"})}
    for kind, (method, headers) in kinds.items():
        routes = {(name, serving_instance(address, method, {"Cookie": f"session={session}; node={name}", **headers}))
                  for name in hosts for session in range(20)}
        same(f"{balancer} sends every {kind} to the instance in its cookie", routes, set(hosts.items()))


def post_slowly(address, path, headers):
    with contextlib.closing(http.client.HTTPConnection(*address, timeout=20)) as connection:
        connection.request("POST", path, headers={"Content-Length": "5", "Cookie": "session=s; node=a", **headers})
        time.sleep(0.1)  # On a real network, the body often arrives later than the headers.
        connection.send(b"add=1")
        return connection.getresponse().status


def check_retries(balancer, address, attempts):
    for failure in ("503", "504", "disconnect"):
        path = f"/{balancer}/keyed/{failure}"
        status = post_slowly(address, path, {"Failure": failure, "Idempotency-Key": path})
        check(f"{balancer} retries a write with an idempotency key on another instance after a {failure}",
              status == 200 and len(set(attempts[path])) == 2, (status, attempts[path]))
    for failure in ("504", "disconnect"):
        path = f"/{balancer}/plain/{failure}"
        status = post_slowly(address, path, {"Failure": failure})
        check(f"{balancer} does not retry any other write after a {failure}",
              status >= 500 and len(attempts[path]) == 1, (status, attempts[path]))
