"""A private Kubernetes control plane on loopback: etcd, kube-apiserver and kube-controller-manager. It runs no containers."""

import json
import secrets
import subprocess

from installed import must
from manual import NAMESPACE
from nodes import eventually
from ports import free_ports

PROGRAMS = ("etcd", "kube-apiserver", "kube-controller-manager", "kubectl")
CONTROLLERS = "statefulset,deployment,replicaset,disruption,endpointslice,serviceaccount"
TIMEOUT = 300


class control_plane:
    def __init__(self, folder, path):
        self.folder, self.processes = folder, []
        # Nothing is inherited, so no command can reach the developer's own cluster.
        self.environment = {"PATH": path, "HOME": str(folder), "KUBECONFIG": str(folder / "kubeconfig")}

    def start(self):
        client_port, peer_port, port = free_ports(3)
        etcd, peer = f"http://127.0.0.1:{client_port}", f"http://127.0.0.1:{peer_port}"
        self.write_credentials(port)
        self.spawn("etcd", "--data-dir=etcd", f"--listen-client-urls={etcd}", f"--advertise-client-urls={etcd}", f"--listen-peer-urls={peer}",
                   f"--initial-advertise-peer-urls={peer}", f"--initial-cluster=default={peer}")
        self.spawn("kube-apiserver", f"--etcd-servers={etcd}", "--bind-address=127.0.0.1", f"--secure-port={port}",
                   "--advertise-address=127.0.0.1", "--endpoint-reconciler-type=none", "--service-cluster-ip-range=10.96.0.0/24",
                   "--tls-cert-file=server.pem", "--tls-private-key-file=server.key", "--token-auth-file=tokens.csv", "--authorization-mode=RBAC",
                   f"--service-account-issuer=https://127.0.0.1:{port}", "--service-account-key-file=server.pem",
                   "--service-account-signing-key-file=server.key")
        eventually(lambda: any(p.poll() is not None for p in self.processes) or self.attempt("get", "--raw=/readyz").returncode == 0)
        self.kubectl("create", "namespace", NAMESPACE)
        self.spawn("kube-controller-manager", "--kubeconfig=kubeconfig", "--secure-port=0", "--leader-elect=false", f"--controllers={CONTROLLERS}")

    def write_credentials(self, port):
        token = secrets.token_hex()
        must("openssl", "req", "-x509", "-newkey", "rsa:2048", "-noenc", "-subj", "/CN=test", "-addext", "subjectAltName=IP:127.0.0.1",
             "-keyout", "server.key", "-out", "server.pem", cwd=self.folder)
        (self.folder / "tokens.csv").write_text(f"{token},test,test,system:masters\n")
        (self.folder / "kubeconfig").write_text(json.dumps({
            "apiVersion": "v1", "kind": "Config", "current-context": "test",
            "clusters": [{"name": "test", "cluster": {"server": f"https://127.0.0.1:{port}", "certificate-authority": "server.pem"}}],
            "users": [{"name": "test", "user": {"token": token}}],
            "contexts": [{"name": "test", "context": {"cluster": "test", "user": "test", "namespace": NAMESPACE}}],
        }))

    def spawn(self, program, *arguments):
        with open(self.folder / f"{program}.log", "wb") as log:
            self.processes.append(subprocess.Popen(["setpriv", "--pdeathsig=KILL", program, *arguments], cwd=self.folder, env=self.environment,
                                                   stdin=subprocess.DEVNULL, stdout=log, stderr=log))

    def attempt(self, *words, text=""):
        return subprocess.run(["kubectl", "--warnings-as-errors", *words], input=text, env=self.environment,
                              capture_output=True, text=True, timeout=TIMEOUT, check=False)

    def kubectl(self, *words):
        done = self.attempt(*words)
        if done.returncode != 0:
            raise RuntimeError(f"kubectl {' '.join(words)}: {done.stderr}")
        return done.stdout

    def objects(self, kind, *options):
        """Returns the objects of this kind by name."""
        return {item["metadata"]["name"]: item for item in json.loads(self.kubectl("get", kind, "--output=json", *options))["items"]}

    def stop(self):
        for process in reversed(self.processes):
            process.kill()
            process.wait()
