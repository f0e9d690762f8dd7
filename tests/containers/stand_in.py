"""What Kubernetes does with a StatefulSet, a Deployment, Services, a budget and Secrets, as far as a pod can tell. All is read from the manifests.

It is to run in namespaces of its own, which take the network and the mounts with them when they end.
"""

import contextlib
import http.client
import itertools
import re
import select
import shutil
import socket
import struct
import threading
import time

from image import container
from installed import must
from manual import NAMESPACE

DOMAIN = f"{NAMESPACE}.svc.cluster.local"
NETWORK = "10.244.0."
GATEWAY = NETWORK + "1"
LATE = 2  # seconds for which the name of a pod that runs is still unknown, or has its former address


class name_server(threading.Thread):
    def __init__(self):
        super().__init__(daemon=True)
        self.records = {}  # name -> address
        self.answers = set()  # (name, address or None) that somebody was told
        self.socket = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
        self.socket.bind((GATEWAY, 53))
        self.start()

    def run(self):
        while True:
            question, asker = self.socket.recvfrom(512)
            labels, at = [], 12
            while length := question[at]:
                labels.append(question[at + 1:at + 1 + length].decode())
                at += 1 + length
            name = ".".join(labels)
            address = self.records.get(name)
            self.answers.add((name, address))
            wants_ipv4 = question[at + 1:at + 3] == b"\0\1"
            record = struct.pack("!HHHIH", 0xC00C, 1, 1, 30, 4) + socket.inet_aton(address) if address and wants_ipv4 else b""
            head = struct.pack("!HHHHH", 0x8580 if address else 0x8583, 1, bool(record), 0, 0)
            self.socket.sendto(question[:2] + head + question[12:at + 5] + record, asker)


class namespace:
    """The network, DNS and configuration that all pods share."""

    def __init__(self, folder):
        self.folder, self.numbers = folder, itertools.count(10)
        self.secrets, self.config_maps = {}, {}  # name -> key -> value
        folder.mkdir()
        must("ip", "-batch", "-", input=f"link set lo up\nlink add pods address 02:00:00:00:00:01 type bridge\n"
                                        f"address add {GATEWAY}/24 dev pods\nlink set pods up\n")
        self.names = name_server()


class service_proxy(threading.Thread):
    """A Service with a cluster IP. Like kube-proxy, it forwards each connection to one ready pod, without affinity or retries."""

    def __init__(self, manifest, backend):
        super().__init__(daemon=True)
        self.backend, self.selector = backend, manifest["spec"]["selector"]
        self.port, = manifest["spec"]["ports"]
        self.listener = socket.create_server((GATEWAY, self.port["port"]))
        backend.namespace.names.records[f"{manifest['metadata']['name']}.{DOMAIN}"] = GATEWAY
        self.start()

    def run(self):
        for turn in itertools.count():
            client, _ = self.listener.accept()
            if ready := [p for p in list(self.backend.pods.values()) if p.ready and self.backend.selects(self.selector)]:
                threading.Thread(target=self.forward, args=(client, ready[turn % len(ready)]), daemon=True).start()
            else:
                client.close()

    def forward(self, client, target):
        with contextlib.suppress(OSError), client, socket.create_connection((target.address, target.port(self.port["targetPort"]))) as server:
            while True:
                for source in select.select([client, server], [], [])[0]:
                    if not (data := source.recv(65536)):
                        return
                    (server if source is client else client).sendall(data)


class pod:
    """An address, volumes, and a kubelet that probes the container and starts it again when it has ended."""

    def __init__(self, owner, name):
        number = next(owner.namespace.numbers)
        self.owner, self.name, self.address, self.link = owner, name, NETWORK + str(number), f"pod{number}"
        self.spec = owner.template["spec"]
        self.main, = self.spec["containers"]
        self.folder = owner.folder / self.link
        self.ready, self.ending, self.starts, self.up_since = False, threading.Event(), 0, None
        self.folder.mkdir()
        self.connect()
        self.mounts = {"/etc/resolv.conf": (self.folder / "resolv.conf", "ro"), "/dev/shm": (self.folder / "shm", "rw")}
        (self.folder / "resolv.conf").write_text(f"search {DOMAIN} svc.cluster.local cluster.local\nnameserver {GATEWAY}\noptions ndots:5\n")
        must("mkdir", "-m", "1777", self.folder / "shm")
        for mount in self.main["volumeMounts"]:
            self.mounts[mount["mountPath"]] = self.volume(mount["name"]), "ro" if mount.get("readOnly") else "rw"
        self.start()
        self.kubelet = threading.Thread(target=self.watch, daemon=True)
        self.kubelet.start()

    def connect(self):
        net = self.folder / "net"
        net.touch()
        must("unshare", f"--net={net}", "true")
        must("ip", "-batch", "-", input=f"link add {self.link} type veth peer name eth0 netns {net}\nlink set {self.link} master pods up\n")
        must("nsenter", f"--net={net}", "ip", "-batch", "-",
             input=f"address add {self.address}/24 dev eth0\nlink set eth0 up\nroute add default via {GATEWAY}\n")

    def volume(self, name):
        security = self.spec["securityContext"]
        group = security.get("fsGroup", 0)
        if any(claim["metadata"]["name"] == name for claim in self.owner.spec.get("volumeClaimTemplates", [])):
            path = self.owner.claims(self.name) / name
            (path / "lost+found").mkdir(mode=0o700, parents=True, exist_ok=True)
            if group and (path.stat().st_gid != group or security.get("fsGroupChangePolicy") != "OnRootMismatch"):
                must("sh", "-c", 'chgrp -R $1 "$0" && chmod -R ug+rwX "$0" && find "$0" -type d -exec chmod g+s {} +', path, group)
            return path
        return self.project(name)

    def project(self, name):
        """Writes the current contents of a Secret or ConfigMap to its volume. Like the kubelet, it replaces all files atomically."""
        volume, = (v for v in self.spec["volumes"] if v["name"] == name)
        source, shared = volume.get("secret") or volume["configMap"], self.owner.namespace
        files = shared.secrets[source["secretName"]] if "secret" in volume else shared.config_maps[source["name"]]
        group = self.spec["securityContext"].get("fsGroup", 0)
        path, version = self.folder / name, f"..{time.monotonic_ns()}"
        (path / version).mkdir(parents=True)
        for key, value in files.items():
            (path / version / key).write_text(value)
            (path / version / key).chmod(source.get("defaultMode", 0o644) | (0o440 if group else 0))
            if not (path / key).is_symlink():
                (path / key).symlink_to(f"..data/{key}")
        must("chgrp", "-R", group, path)
        path.chmod(0o3777)
        (path / "..data_tmp").symlink_to(version)
        (path / "..data_tmp").rename(path / "..data")
        return path

    def value_of(self, variable):
        if "value" in variable:
            return variable["value"]
        if secret := variable["valueFrom"].get("secretKeyRef"):
            return self.owner.namespace.secrets[secret["name"]][secret["key"]]
        fields = {"metadata.name": self.name, "metadata.namespace": NAMESPACE, "status.podIP": self.address}
        return fields[variable["valueFrom"]["fieldRef"]["fieldPath"]]

    def start(self):
        env = {e["name"]: self.value_of(e) for e in self.main["env"]}
        security = self.spec["securityContext"]
        self.starts += 1
        self.container = container(
            self.owner.image, self.folder / str(self.starts), self.owner.folder / f"{self.name}.log", self.name, self.mounts,
            args=[re.sub(r"\$\((\w+)\)", lambda found: env.get(found[1], found[0]), word) for word in self.main.get("args", [])],
            env=[f"{name}={value}" for name, value in env.items()], user=f"{security['runAsUser']}:{security['runAsGroup']}",
            groups=[security["fsGroup"]] if "fsGroup" in security else [], network=self.folder / "net")

    def port(self, name_or_number):
        return next((p["containerPort"] for p in self.main["ports"] if p["name"] == name_or_number), name_or_number)

    def answers(self, probe):
        get = probe["httpGet"]
        port = self.port(get["port"])
        with contextlib.suppress(OSError, http.client.HTTPException):
            with contextlib.closing(http.client.HTTPConnection(self.address, port, timeout=probe["timeoutSeconds"])) as connection:
                connection.request("GET", get["path"])
                return 200 <= connection.getresponse().status < 400
        return False

    def watch(self):
        started, due, failures = False, {}, {}
        while not self.ending.wait(0.1):
            if self.container.process.poll() is not None:
                self.ready, started, due, failures = False, False, {}, {}
                self.start()
            for kind in ("livenessProbe", "readinessProbe") if started else ("startupProbe",):
                probe = self.main.get(kind)
                if not probe or time.monotonic() < due.get(kind, 0):
                    continue
                due[kind] = time.monotonic() + probe["periodSeconds"]
                failures[kind] = 0 if self.answers(probe) else failures.get(kind, 0) + 1
                failed = failures[kind] >= probe["failureThreshold"]
                if kind == "readinessProbe":
                    self.ready = failures[kind] == 0 or (self.ready and not failed)
                elif failed:
                    self.container.kill()
                elif failures[kind] == 0:
                    started, self.up_since = True, self.up_since or time.monotonic()
            if self.up_since:
                self.publish()

    def publish(self):
        """Late, and not before somebody was told what is wrong now."""
        names, name = self.owner.namespace.names, self.owner.full_name(self.name)
        listed = self.ready or self.owner.service["spec"].get("publishNotReadyAddresses")
        if listed and time.monotonic() >= self.up_since + LATE and (name, names.records.get(name)) in names.answers:
            names.records[name] = self.address

    def leave(self):
        self.ending.set()
        self.kubelet.join()
        self.ready = False

    def delete(self, before_signal=None):
        """preStop, SIGTERM, and SIGKILL when the grace period is over. The container's exit status."""
        self.leave()
        end = time.monotonic() + self.spec.get("terminationGracePeriodSeconds", 30)
        if "lifecycle" in self.main:
            before_signal(self.container.run(*self.main["lifecycle"]["preStop"]["exec"]["command"]))
        status = self.container.stop(max(2, end - time.monotonic()))
        must("ip", "link", "delete", self.link)
        return status

    def lose(self):
        """With its machine: nobody hears that it ends."""
        self.leave()
        must("ip", "link", "delete", self.link)
        self.container.kill()


class workload:
    def __init__(self, manifest, image, shared):
        self.spec, self.template, self.image = manifest["spec"], manifest["spec"]["template"], image
        self.namespace, self.folder, self.pods = shared, shared.folder, {}
        self.members = [f"{manifest['metadata']['name']}-{n}" for n in range(self.spec["replicas"])]

    def selects(self, labels):
        return labels.items() <= self.template["metadata"]["labels"].items()

    def end(self):
        for name in list(self.pods):
            self.pods[name].leave()
            self.pods.pop(name).container.kill()


class deployment(workload):
    def start(self):
        self.pods = {name: pod(self, name) for name in self.members}

    def log_lines(self):
        return [line for name in self.members for line in (self.folder / f"{name}.log").read_text().splitlines()]


class stateful_set(workload):
    def __init__(self, manifests, image, shared):
        kinds = {m["kind"]: m for m in manifests}
        super().__init__(kinds["StatefulSet"], image, shared)
        services = {m["metadata"]["name"]: m for m in manifests if m["kind"] == "Service"}
        self.service, self.budget, self.changing = services.pop(self.spec["serviceName"]), kinds["PodDisruptionBudget"], threading.Lock()
        for service in services.values():
            service_proxy(service, self)

    def full_name(self, name):
        """Only the headless Service that the set names gives names to its pods."""
        own, spec = self.service["metadata"]["name"], self.service["spec"]
        return f"{name}.{own}.{DOMAIN}" if spec.get("clusterIP") == "None" and self.selects(spec["selector"]) else None

    def claims(self, name):
        return self.folder / name

    def ready(self):
        return [name for name, p in list(self.pods.items()) if p.ready]

    def reconcile(self):
        """Makes the pods that are missing, each at a new address. Whether all are ready."""
        with self.changing:
            for name in self.members:
                if name not in self.pods:
                    self.pods[name] = pod(self, name)
                if self.spec.get("podManagementPolicy") != "Parallel" and name not in self.ready():
                    break
        return len(self.ready()) == len(self.members)

    def may_evict(self):
        budget = self.budget["spec"]
        return not self.selects(budget["selector"]["matchLabels"]) or len(self.members) - len(self.ready()) < budget["maxUnavailable"]

    def delete(self, name, before_signal):
        """The next pod of that name comes only when this one has ended."""
        outcome = self.pods[name].delete(before_signal)
        del self.pods[name]
        return outcome

    def lose(self, name, volumes=False):
        self.pods.pop(name).lose()
        if volumes:
            shutil.rmtree(self.claims(name))
