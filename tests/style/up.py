"""tools/up on a distribution whose apt lacks a package: it names the other route, and lets Meson look for the libraries."""
import os
import pathlib
import re
import shutil
import subprocess
import tempfile

ROOT = pathlib.Path(__file__).resolve().parents[2]
MOCKS = {"dpkg-query": "exit 1", "sudo": 'exec "$@"', "apt-get": "echo Unable to locate package; exit 100", "meson": "echo Meson has run; exit 1"}

with tempfile.TemporaryDirectory() as top:
    tools = pathlib.Path(top, "tools")
    tools.mkdir()
    for name in ("up", "lib.sh"):
        shutil.copy(ROOT / "tools" / name, tools)
    for name, script in MOCKS.items():
        (tools / name).write_text(f"#!/bin/sh\n{script}\n")
        (tools / name).chmod(0o755)
    done = subprocess.run([tools / "up"], capture_output=True, text=True, env={**os.environ, "PATH": f"{tools}:{os.environ['PATH']}"})

advice = re.search(r'Unable to locate package.*tools/environment.yml: see "(.*?)" in (\S+).*Meson has run', done.stdout, re.S)
assert done.returncode == 1 and advice, done
assert f"\n## {advice[1]}\n" in (ROOT / advice[2]).read_text()
print("1 passed, 0 failed")
