"""The number of compilers fits the memory, and a killed compiler gets an explanation."""
import os
import pathlib
import shutil
import subprocess
import tempfile

ROOT = pathlib.Path(__file__).resolve().parents[2]
GIB = 1 << 30


def run(tool, files, jobs="", **variables):
    """Runs a copy of the tool on a pretended machine with 12 cores and 64 GiB."""
    with tempfile.TemporaryDirectory() as top:
        for name, text in {"tools/nproc": "#!/bin/sh\necho 12", "proc/meminfo": f"MemTotal: {64 << 20} kB", **files}.items():
            path = pathlib.Path(top, name)
            path.parent.mkdir(parents=True, exist_ok=True)
            path.write_text(f"{text}\n")
            path.chmod(0o755)
        for name in ("jobs", "up", "lib.sh", "toolchain.sh"):
            shutil.copy(ROOT / "tools" / name, f"{top}/tools")
        done = subprocess.run([f"{top}/tools/{tool}", top], stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True,
                              env={**os.environ, "BUILD_JOBS": jobs, "PATH": f"{top}/tools:{os.environ['PATH']}", **variables})
        return done.returncode, done.stdout


for expected, files in [
    (12, {}),
    (1, {"proc/meminfo": f"MemTotal: {2 << 20} kB"}),
    (2, {"proc/self/cgroup": "0::/a/b", "sys/fs/cgroup/a/b/memory.max": "max", "sys/fs/cgroup/a/memory.max": 8 * GIB}),
    (3, {"proc/self/cgroup": "4:memory:/docker/1", "sys/fs/cgroup/memory/memory.limit_in_bytes": 9 * GIB}),
]:
    assert run("jobs", files) == (0, f"{expected}\n"), files
assert run("jobs", {"proc/meminfo": f"MemTotal: {16 << 20} kB"}, COMPILER_GIB="5") == (0, "3\n")
assert run("jobs", {}, "20") == (0, "20\n")
assert run("jobs", {}, "0")[0] == 2

for error, is_explained in [("c++: fatal error: Killed signal terminated program cc1plus", True), ("a.cpp:1: error", False)]:
    status, output = run("up", {"build/build.ninja": "", "tools/dpkg-query": "#!/bin/sh\nprintf installed",
                                "tools/ninja": f'#!/bin/sh\necho "$@" {error}; exit 1'}, "5")
    assert status == 1 and "-j 5" in output and ("lack of memory" in output) == is_explained, output
output = run("up", {"build/build.ninja": "", "tools/dpkg-query": "#!/bin/sh\nprintf installed",
                    "tools/ninja": '#!/bin/sh\n[ "$LANGUAGE" = de ] && echo Getötet || echo Killed; exit 1'}, LANGUAGE="de")[1]
assert "lack of memory" in output, output
print("10 passed, 0 failed")
