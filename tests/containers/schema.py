#!/usr/bin/python3
"""The manifests have only fields that Kubernetes knows, each of its type, and all that it requires.

The schema is that of Debian's python3-kubernetes, whose classes are generated from the OpenAPI description of Kubernetes.

usage: COTERIE=path/to/coterie PYTHONPATH=tests/integration tests/containers/schema.py
"""

import re
import sys

from manual import NODES, WORKER
from nodes import check, finish

try:
    import yaml
    from kubernetes.client import models
except ImportError:
    print("it needs apt-get install python3-kubernetes")
    sys.exit(77)

VERSIONS = {"Service": "v1", "PodDisruptionBudget": "policy/v1", "StatefulSet": "apps/v1", "Deployment": "apps/v1"}
PLAIN = {"str": [str], "int": [int], "bool": [bool], "object": [int, str]}
# Fields that are newer than that schema, with their permitted values.
NEWER = {"PodDisruptionBudget.spec.unhealthyPodEvictionPolicy": ("IfHealthyBudget", "AlwaysAllow")}


def faults(value, kind, path):
    if inner := re.fullmatch(r"list\[(.*)\]", kind):
        if type(value) is not list:
            return [f"{path} is no list"]
        return [f for n, item in enumerate(value) for f in faults(item, inner[1], f"{path}[{n}]")]
    if kind in PLAIN:
        return [] if type(value) in PLAIN[kind] else [f"{path} is no {kind}"]
    if type(value) is not dict:
        return [f"{path} is no map"]
    if inner := re.fullmatch(r"dict\(str, (.*)\)", kind):
        return [f for key, item in value.items() for f in faults(item, inner[1], f"{path}.{key}")]
    model = getattr(models, kind)
    members = {field: member for member, field in model.attribute_map.items()}
    found = []
    for field, item in value.items():
        if item in NEWER.get(f"{path}.{field}", ()):
            continue
        found += faults(item, model.openapi_types[members[field]], f"{path}.{field}") if field in members else [f"{path}.{field} is unknown"]
    try:
        model(**{members[field]: item for field, item in value.items() if field in members})
    except ValueError as missing:
        found.append(f"{path}: {missing}")
    return found


def all_faults(text):
    return [f for m in yaml.safe_load_all(text) for f in faults(m, "V1" + m["kind"], m["kind"])]


def main():
    text = NODES.read_text() + "---\n" + WORKER.read_text()
    versions = {m["kind"]: m["apiVersion"] for m in yaml.safe_load_all(text)}
    check("Services, a budget, a StatefulSet and a Deployment", versions == VERSIONS, versions)
    check("they fit the schema", not all_faults(text), all_faults(text))
    specs = {m["kind"]: m["spec"] for m in yaml.safe_load_all(text)}
    check("unready pods do not block a drain", specs["PodDisruptionBudget"].get("unhealthyPodEvictionPolicy") == "AlwaysAllow")
    check("--http listens on loopback and both address families", "--http=[::]:8400" in specs["StatefulSet"]["template"]["spec"]["containers"][0]["args"])
    for what, right, wrong in (("a misspelt field", "preStop:", "prestop:"), ("a wrong type", "replicas: 3", "replicas: three"),
                               ("a missing field", "serviceName: coterie", "")):
        check(f"{what} would not", all_faults(text.replace(right, wrong)))
    finish()


if __name__ == "__main__":
    main()
