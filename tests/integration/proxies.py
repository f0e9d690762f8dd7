"""HAProxy and nginx for a test: the machine's, or Debian's in a folder."""

import glob
import os
import re
import shutil
import subprocess
import sys

BALANCERS = ["haproxy", "nginx"]


def skip(reason):
    print(f"no balancers: {reason}")
    sys.exit(77)


def missing_libraries():
    """Returns the library packages that the balancers need on this release of Debian."""
    plan = subprocess.run(["apt-get", "install", "--simulate", "--no-install-recommends", *BALANCERS],
                          capture_output=True, text=True, timeout=60, check=True).stdout
    return re.findall(r"^Inst (lib\S+)", plan, re.MULTILINE)


def find_balancers(folder):
    """Path of each, and the environment to run them in."""
    path = os.environ.get("PATH", "") + ":/usr/sbin"
    found = {name: shutil.which(name, path=path) for name in BALANCERS}
    if all(found.values()):
        return found, None
    if not shutil.which("apt-get") or not shutil.which("dpkg"):
        skip("please install haproxy and nginx")
    try:
        subprocess.run(["apt-get", "download", *BALANCERS, *missing_libraries()], cwd=folder, capture_output=True, text=True, timeout=60, check=True)
    except subprocess.SubprocessError as e:
        skip(f"please install haproxy and nginx; they can't be downloaded: {' '.join(str(e.stderr or e).split())[-300:]}")
    for package in glob.glob(f"{folder}/*.deb"):
        subprocess.run(["dpkg", "-x", package, folder], check=True)
    libraries = ":".join(glob.glob(f"{folder}/usr/lib/*-linux-*"))
    return {name: f"{folder}/usr/sbin/{name}" for name in BALANCERS}, {**os.environ, "LD_LIBRARY_PATH": libraries}
