"""The application's side of pods.py: the manual's certificate and token, the client Service, and the example worker."""

import os
import shlex
import ssl

import manual
from installed import must, run
from nodes import COTERIE, check, eventually, same
from stand_in import DOMAIN

# Runs in a worker's pod, and prints the outcome of each write.
PROBE = """
import sys, coterie

def attempt(key="shop.probe", **options):
    try:
        with coterie.connect(timeout=60, **options) as cluster:
            cluster.values.put(key, "value")
        print("written")
    except coterie.Error as error:
        print(error.code)

for host in sys.argv[1:]:
    attempt(nodes=[f"https://{host}:7420"])
attempt(key="bank.probe")
attempt(token="cot_shop_" + "x" * 32)
"""


def run_manual(shared, containing, *files):
    """Runs a block of the manual, and returns the contents of these files that it writes."""
    script = f'coterie() {{ {shlex.quote(COTERIE)} "$@"; }}\n' + manual.commands(containing)
    must("bash", "-euc", script, env={**os.environ, "HOME": str(shared.folder)})
    return {name: (shared.folder / "coterie-secrets" / name).read_text() for name in files}


def issue_certificate(shared):
    shared.secrets["coterie-api-tls"] = run_manual(shared, "subjectAltName", "tls.crt", "tls.key")
    return shared.secrets["coterie-api-tls"]["tls.crt"]


def create_secrets(shared):
    files = run_manual(shared, "key generate", "cluster.key", "ca.pem")
    shared.secrets["coterie-key"] = {"cluster.key": files["cluster.key"]}
    shared.config_maps["coterie-ca"] = {"ca.pem": files["ca.pem"]}
    status, out = run("openssl", "verify", "-x509_strict", "-purpose", "sslserver", "-verify_hostname", "localhost",
                      "-CAfile", shared.folder / "coterie-secrets/ca.pem", input=issue_certificate(shared))
    check("the certificate passes the strict verification that Python 3.13 enables", status == 0, out)


def execute(nodes, *words):
    status, out, errors = nodes.pods["coterie-0"].container.run(*words, "--timeout", "60s")
    if status != 0:
        raise RuntimeError(f"{shlex.join(words)}: {errors}")
    return out.strip()


def start(nodes, workers):
    """Creates the first token and starts the workers. Returns True once they have processed the manual's entry."""
    nodes.namespace.secrets["shop-token"] = {"token": execute(nodes, *manual.pod_command("token add"))}
    workers.start()
    execute(nodes, *manual.pod_command("queue add"))
    return eventually(lambda: "sent welcome to ada@example.org" in workers.log_lines())


def check_access(nodes, workers):
    hosts = [f"coterie-api.{suffix}" for suffix in (manual.NAMESPACE, f"{manual.NAMESPACE}.svc", DOMAIN)]
    hosts += [f"{name}.coterie.{manual.NAMESPACE}.svc" for name in nodes.members]
    status, out, errors = workers.pods[workers.members[0]].container.run("python3", "-c", PROBE, *hosts)
    if check("a client runs in the worker's pod", status == 0, errors):
        *by_host, other_prefix, wrong_token = out.splitlines()
        same("the nodes and the certificate accept every host name", by_host, ["written"] * len(hosts))
        same("the token is limited to its prefix", other_prefix, "not_allowed")
        same("a wrong token is refused", wrong_token, "no_token")


def check_renewal(nodes):
    renewed = issue_certificate(nodes.namespace)
    for pod in nodes.pods.values():
        pod.project("api-tls")
    for name, pod in nodes.pods.items():
        eventually(lambda: ssl.get_server_certificate((pod.address, pod.port("api"))) == renewed)
        check(f"{name} serves a renewed certificate without a restart", pod.starts == 1)


def check_results(nodes, workers, recipients):
    """Checks the workers after all nodes have been replaced, and stops them."""
    execute(nodes, "coterie", "queue", "add", "shop.mail", "welcome", "last@example.org")
    expected = {f"sent welcome to {recipient}" for recipient in [*recipients, "last@example.org"]}
    eventually(lambda: expected - set(workers.log_lines()), lambda missing: not missing)
    check(f"the workers processed all {len(expected)} acknowledged entries", True)
    for name in workers.members:
        same(f"{name} never restarted", workers.pods[name].starts, 1)
        same("it exits with status 0 on SIGTERM", workers.pods.pop(name).delete(), 0)
