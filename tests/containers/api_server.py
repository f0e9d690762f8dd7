#!/usr/bin/env python3
"""Runs the commands of docs/how-to/kubernetes.md against a real Kubernetes API server and its controllers.

There is no kubelet: the test reports the pods' status itself, and `kubectl exec` goes to a local node. pods.py runs the containers.
If the Kubernetes programs are not on PATH, the test installs them temporarily from conda-forge with micromamba.

usage: COTERIE=path/to/coterie PYTHONPATH=tests/integration tests/containers/api_server.py
"""

import base64
import concurrent.futures
import json
import os
import pathlib
import re
import shutil
import sys

import manual
from control_plane import PROGRAMS, TIMEOUT, control_plane
from installed import must
from nodes import COTERIE, check, cluster, eventually, finish, same, workspace

NODES = ["coterie-0", "coterie-1", "coterie-2"]
PRELUDE = """
secrets=~/coterie-secrets
coterie() { "$COTERIE" --timeout 60s "$@"; }
kubectl() { if [ "$1" = exec ]; then "${@:4}"; else command kubectl --warnings-as-errors "$@"; fi; }
"""


def run_manual(kube, *blocks):
    environment = {**kube.environment, "COTERIE": os.path.abspath(COTERIE), "COTERIE_NODE": str(kube.folder / "a")}
    must("bash", "-euo", "pipefail", "-c", PRELUDE + "".join(map(manual.commands, blocks)), cwd=manual.ROOT, env=environment, seconds=TIMEOUT)


def set_status(kube, pod, ready, **fields):
    status = {"phase": "Running", "conditions": [{"type": "Ready", "status": str(ready)}], **fields}
    kube.kubectl("patch", "pod", pod, "--subresource=status", "--patch", json.dumps({"status": status}))


def deploy(kube):
    """Follows the manual, and meanwhile schedules each new pod and reports it as ready."""
    kube.attempt("create", "--filename=-", text=json.dumps({"apiVersion": "v1", "kind": "Node", "metadata": {"name": "machine"}})).check_returncode()
    started = set()

    def start_pods():
        for name in kube.objects("pods").keys() - started:
            started.add(name)
            post(kube, name, "v1", "Binding", target={"name": "machine"}).check_returncode()
            set_status(kube, name, True, podIP=f"192.0.2.{len(started)}")
        return concurrent.futures.wait([script], timeout=1).done

    with concurrent.futures.ThreadPoolExecutor() as pool:
        script = pool.submit(run_manual, kube, "key generate", "subjectAltName", "generic coterie-key", "token add", "queue add")
        eventually(start_pods, within=TIMEOUT)
        script.result()
    same("the restricted standard admits three nodes and two workers", sorted(re.sub("worker-.*", "worker", name) for name in started),
         [*NODES, "mail-worker", "mail-worker"])
    same("each node claims a volume", sorted(kube.objects("persistentvolumeclaims")), [f"data-{name}" for name in NODES])


def post(kube, pod, version, kind, **fields):
    """Creates a subresource of a pod."""
    body = {"apiVersion": version, "kind": kind, "metadata": {"name": pod}, **fields}
    return kube.attempt("create", f"--raw=/api/v1/namespaces/{manual.NAMESPACE}/pods/{pod}/{kind.lower()}", "--filename=-", text=json.dumps(body))


def secret(kube, name, key):
    return base64.b64decode(kube.objects("secrets")[name]["data"][key]).decode()


def check_mounted_files(kube):
    secrets, config_maps = kube.objects("secrets"), kube.objects("configmaps")
    for name, pod in kube.objects("pods").items():
        container, = pod["spec"]["containers"]
        volumes = {v["name"]: secrets[v["secret"]["secretName"]] for v in pod["spec"]["volumes"] if "secret" in v}
        volumes |= {v["name"]: config_maps[v["configMap"]["name"]] for v in pod["spec"]["volumes"] if "configMap" in v}
        mounted = {f"{m['mountPath']}/{key}" for m in container["volumeMounts"] if m["name"] in volumes for key in volumes[m["name"]]["data"]}
        used = set(re.findall(r'/etc/[^"]+', json.dumps([container.get("args"), container["env"]])))
        same(f"{name} mounts exactly the files that it uses", mounted, used)


def check_credentials(kube):
    container, = kube.objects("deployments")["mail-worker"]["spec"]["template"]["spec"]["containers"]
    token, = (secret(kube, **e["valueFrom"]["secretKeyRef"]) for e in container["env"] if e["name"] == "COTERIE_TOKEN")
    check("the worker receives the token without a newline", re.fullmatch(r"cot_shop_\w{32,}", token), repr(token))
    before = secret(kube, "coterie-api-tls", "tls.crt")
    run_manual(kube, "subjectAltName", "kubectl replace")
    check("a renewal replaces the certificate", before != secret(kube, "coterie-api-tls", "tls.crt") == (kube.folder / "coterie-secrets/tls.crt").read_text())


def check_endpoints(kube, what, service, pods, ports):
    def endpoints():
        slices = kube.objects("endpointslices", f"--selector=kubernetes.io/service-name={service}").values()
        return {(e["targetRef"]["name"], p["port"]) for s in slices for e in s["endpoints"] or [] if e["conditions"]["ready"] for p in s["ports"]}
    check(what, eventually(lambda: endpoints() == {(pod, port) for pod in pods for port in ports}))


def check_disruptions(kube):
    check_endpoints(kube, "the client Service leads to the API port of every node", "coterie-api", NODES, [7420])
    set_status(kube, NODES[0], False)
    check_endpoints(kube, "it omits a node that is not ready", "coterie-api", NODES[1:], [7420])
    check_endpoints(kube, "the headless Service keeps that node", "coterie", NODES, [7400, 8400])
    set_status(kube, NODES[0], True)
    check("the budget allows one eviction", eventually(lambda: post(kube, NODES[2], "policy/v1", "Eviction").returncode == 0))
    second = post(kube, NODES[1], "policy/v1", "Eviction")
    check("it refuses a second one", second.returncode != 0 and "disruption budget" in second.stderr, second)
    check_endpoints(kube, "the client Service omits a terminating node", "coterie-api", NODES[:2], [7420])


def check_validation(kube):
    """Shows that the server would have noticed a mistake."""
    for right, wrong, error in (("secretKeyRef", "secretRef", "unknown field"), ("runAsNonRoot: true", "runAsNonRoot: false", "PodSecurity")):
        done = kube.attempt("apply", "--dry-run=server", "--filename=-", text=manual.WORKER.read_text().replace(right, wrong))
        check(f"a manifest with {wrong} fails", done.returncode != 0 and error in done.stderr, done)


def program_path(folder):
    if all(map(shutil.which, PROGRAMS)):
        return os.environ["PATH"]
    if not shutil.which("micromamba"):
        print(f"it needs micromamba, or {', '.join(PROGRAMS)}")
        sys.exit(77)
    must("micromamba", "create", "--yes", "--prefix", folder, "--override-channels", "--channel", "conda-forge",
         "kubernetes-server", "kubernetes-client", "etcd", seconds=1200)
    return f"{folder}/bin:{os.environ['PATH']}"


def main():
    with workspace("coterie-kubernetes-") as name:
        folder = pathlib.Path(name)
        kube, node = control_plane(folder, program_path(folder / "programs")), cluster(folder, "a")
        try:
            node.start("a", "--bootstrap", "single", "--no-busy-wait")
            kube.start()
            check("the local node is ready", node.all_ready("a"))
            print(kube.kubectl("version"), end="")
            kube.kubectl("label", "namespace", manual.NAMESPACE, *(f"pod-security.kubernetes.io/{mode}=restricted" for mode in ("enforce", "warn")))
            deploy(kube)
            check_mounted_files(kube)
            check_credentials(kube)
            check_disruptions(kube)
            check_validation(kube)
        finally:
            kube.stop()
            node.end()
    finish()


if __name__ == "__main__":
    main()
