"""The order in which tools/up and tools/test look for a toolchain. `fresh_root minimal` uses the real programs instead of these mocks."""
import contextlib
import pathlib
import shutil
import subprocess
import tempfile

ROOT = pathlib.Path(__file__).resolve().parents[2]
BASICS = "bash cat cmp cp dirname env grep id ln mkdir mktemp nproc rm sed sort tail uname".split()
APT = {"dpkg-query": "exit 1", "sudo": 'exec "$@"', "apt-get": 'echo apt >>"$TOP/calls"'}
FAILING_APT = {**APT, "apt-get": APT["apt-get"] + "; exit 100"}
MESON = {"meson": 'case $2 in */build) : >"$2/build.ninja";; esac',
         "ninja": 'echo "${0#"$TOP"/}" $PREFIX $CONDA_PREFIX >>"$TOP/calls"; exit 1'}
OLD_GCC = {"c++": '[ "$1" = -dumpversion ] && echo 12'}
FAILING_MESON = {"meson": "echo meson.build:1: ERROR: coterie needs rocksdb; exit 1"}
MANAGER = 'echo "${0##*/}" >>"$TOP/calls"; mkdir -p "$4"; cp -r "$TOP/conda" "$4/bin"'
SYSTEM, CONDA = "bin/ninja", "build/env/bin/ninja"


def install(folder, programs):
    shutil.rmtree(folder, ignore_errors=True)
    folder.mkdir()
    for name, script in programs.items():
        (folder / name).write_text(f"#!/bin/sh\n{script}\n")
        (folder / name).chmod(0o755)


@contextlib.contextmanager
def clone(suffix=""):
    """Yields a function that runs a tool on a machine with these programs, and returns the recorded calls and the output."""
    def run(programs, tool="up", **variables):
        install(top / "bin", {"c++": "", **programs})
        for name in BASICS:
            (top / "bin" / name).symlink_to(shutil.which(name))
        (top / "calls").write_text("")
        done = subprocess.run([top / "tools" / tool], capture_output=True, text=True,
                              env={"PATH": str(top / "bin"), "TOP": str(top), **variables})
        assert done.returncode == 1, done
        return list(dict.fromkeys((top / "calls").read_text().split())), done.stdout

    with tempfile.TemporaryDirectory(suffix) as folder:
        top = pathlib.Path(folder)
        install(top / "conda", MESON)
        install(top / "tools", {"test_targets": "echo all"})
        for name in ("up", "test", "jobs", "lib.sh", "toolchain.sh", "environment.yml"):
            shutil.copy(ROOT / "tools" / name, top / "tools")
        yield run


for tool in ("up", "test"):
    for programs, expected in [
        ({**APT, **MESON, "micromamba": MANAGER}, ["apt", SYSTEM]),
        ({**FAILING_APT, **MESON, "micromamba": MANAGER}, ["apt", SYSTEM]),
        ({**FAILING_APT, **FAILING_MESON, "conda": MANAGER, "micromamba": MANAGER}, ["apt", "micromamba", CONDA]),
        ({**APT, **MESON, **OLD_GCC, "micromamba": MANAGER}, ["micromamba", CONDA]),
        ({"mamba": MANAGER}, ["mamba", CONDA]),
        ({"conda": MANAGER}, ["conda", CONDA]),
    ]:
        with clone() as run:
            calls, output = run(programs, tool)
            assert calls == expected, (calls, expected, output)
    with clone() as run:
        output = run(FAILING_MESON, tool)[1]
        assert "coterie needs rocksdb" in output and "Install micromamba" in "".join(output.splitlines()[-4:]), output
    with clone() as run:
        calls, output = run({**APT, **MESON, **OLD_GCC}, tool)
        assert not calls and "needs GCC 16 or later, but c++ is version 12" in output and "Install micromamba" in output, (calls, output)

with clone() as run:
    assert run({**APT, **MESON, **OLD_GCC, "g++-16": ""}, CXX="g++-16")[0] == ["apt", SYSTEM]

# A failed download is repeated, and an existing build keeps its toolchain.
with clone() as run:
    assert run({"micromamba": MANAGER + "; exit 1"})[0] == ["micromamba"]
    assert run({"micromamba": MANAGER})[0] == ["micromamba", CONDA]
    assert run({**APT, **MESON}, "test")[0] == [CONDA]
with clone() as run:
    run(MESON)
    assert run({**MESON, **FAILING_MESON, "micromamba": MANAGER})[0] == [SYSTEM]
    calls, output = run({"meson": 'echo "$2" >>"$TOP/calls"; exit 1'}, "test")
    assert "--reconfigure" in calls and "--wipe" not in calls and "delete build" in output, (calls, output)

# Another active environment does not reach the build, and a path with a space is refused before the download.
with clone() as run:
    assert run({"conda": MANAGER}, PREFIX="/usr/local", CONDA_PREFIX="/opt/conda")[0] == ["conda", CONDA]
with clone(" copy") as run:
    calls, output = run({"conda": MANAGER})
    assert not calls and "a path with a space" in output, (calls, output)

# A build with the system's toolchain leaves the user's own build/env alone.
with clone() as run:
    run({**MESON, "ninja": 'mkdir "$TOP/build/env"; exit 1'})
    assert run({**MESON, "ninja": 'test -d "$TOP/build/env" && echo kept >>"$TOP/calls"; exit 1'})[0] == ["kept"]
print("25 passed, 0 failed")
