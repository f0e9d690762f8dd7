#!/usr/bin/env python3
"""Stands in for `coterie attach`, and reports the scripted node in the directory `data` as a new managed node."""

import json
import os
import sys

settings = json.loads(sys.stdin.readline())
print(json.dumps({"type": "ready", "data": settings["data"], "node": settings["name"], "pid": os.getpid(), "rewind": True}), flush=True)
sys.stdin.read()
