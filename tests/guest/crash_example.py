#!/usr/bin/env python3
"""Runs docs/examples/c_crash_test.c with an empty directory and free ports.

usage: PYTHONPATH=tests/integration crash_example.py PROGRAM
"""

import subprocess
import sys
import tempfile

from ports import free_ports

with tempfile.TemporaryDirectory() as folder:
    sys.exit(subprocess.call([sys.argv[1], folder, *(f"127.0.0.1:{port}" for port in free_ports(3))]))
