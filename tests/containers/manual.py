"""The manifests, and the commands of docs/how-to/kubernetes.md, so that the tests run what the manual says."""

import pathlib
import re

ROOT = pathlib.Path(__file__).resolve().parents[2]
NODES = ROOT / "tools/packaging/kubernetes.yaml"
WORKER = ROOT / "tools/packaging/worker/kubernetes.yaml"
NAMESPACE = "shop"


def commands(containing):
    """Returns the only shell block that contains this text, adapted to NAMESPACE."""
    blocks = re.findall(r"```sh\n(.*?)```", (ROOT / "docs/how-to/kubernetes.md").read_text(), re.S)
    block, = (block for block in blocks if containing in block)
    return block.replace("namespace=default", f"namespace={NAMESPACE}")


def pod_command(containing):
    """Returns the arguments of the `kubectl exec` command that contains this text."""
    return re.search(rf"kubectl exec \S+ -- (.*{containing}[^)\n]*)", commands(containing))[1].split()
