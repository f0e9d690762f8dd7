#!/usr/bin/env python3
"""Programs that ship the tarball's library as docs/reference/c.md says run in a root that has only glibc, and share nothing with it.

It makes that library from the ordinary build. tests/integration/packages.py repeats the checks with the real tarball and glibc 2.28,
and also runs libraries.py.

usage: COTERIE= PYTHONPATH=tests/integration shipping.py LIBCOTERIE_UNISOLATED
"""

import os
import re
import shutil
import sys
from pathlib import Path

from installed import SOURCE, must, run
from nodes import check, finish, same, skip, workspace

HERE = Path(__file__).resolve().parent
MANUAL = (SOURCE / "docs/reference/c.md").read_text().partition("\n## Ship the library")[2]
_, PREPARATION, C, GO, RUST = re.findall(r"^```sh\n(.*?)^```", MANUAL, re.M | re.S)[:5]
# A language's compiler, the manual's command, and the beginning of the program's output.
LANGUAGES = {"C": ("cc", C, "start 1"), "Go": ("go", GO, "start 1"), "Rust": ("cargo", RUST, "version ")}
SETTINGS = {"DATA": "/tmp/data", "BIND": "127.0.0.1:0", "BOOTSTRAP": "single", "CALL_TIMEOUT": "60s", "SESSION_TTL": "60s",
            "API": "127.0.0.1:7420", "API_CERTIFICATE": "/api.pem"}


def check_names(tree: Path) -> None:
    """The loader can confuse only equal names. libgcc_s is shared on purpose."""
    files = [path for path in (*tree.glob("lib/libcoterie.so.*"), *tree.glob("lib/coterie-*/*")) if path.name != "libgcc_s.so.1"]
    sonames = re.findall(r"SONAME.*\[(.*)\]", must("readelf", "-d", *files))
    check("the libraries have sonames of their own", len(sonames) == len(files) > 8 and all(s.startswith("libcoterie") for s in sonames), sonames)
    symbols = re.findall(r"^([^@\s]+)\S* \w ", must("nm", "-DP", "--defined-only", *files), re.M)
    declared = re.findall(r"^\w.*?\b(coterie_\w+)\(", (tree / "include/coterie/coterie.h").read_text(), re.M)
    same("only the C API has its usual names", {name for name in symbols if not name.endswith(".coterie")} ^ set(declared), set())
    same("no library names the directory of its build", [path.name for path in files if bytes(SOURCE / "build") in path.read_bytes()], [])


def check_programs(tree: Path, folder: Path, root: Path, languages: list[str], environment: dict[str, str]) -> None:
    """Builds the programs in the new directory `folder`, and runs them in `root`, which has glibc."""
    shutil.copytree(HERE / "shipped", folder / "source")
    shutil.copytree(tree, folder / "coterie", symlinks=True)
    shutil.copy(SOURCE / "docs/examples/c_host.c", folder / "shop.c")
    for name in ("dev", "proc", "tmp"):
        (root / name).mkdir(exist_ok=True)
    must("openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-subj", "/CN=localhost",
         "-keyout", root / "api.pem", "-out", root / "api.pem")
    enter = 'mount --rbind /dev "$0/dev" && mount -t proc proc "$0/proc" && ip link set lo up && exec chroot "$0" "$@"'
    settings = {"PATH": os.environ["PATH"], "LD_BIND_NOW": "1", **{f"COTERIE_NODE_{name}": value for name, value in SETTINGS.items()}}
    for language in languages:
        compiler, command, expected = LANGUAGES[language]
        if not shutil.which(compiler):
            skip(language, f"it needs {compiler}")
            continue
        # Go would compile the C program too, if it were in the same directory.
        script = f"{PREPARATION}\n{command}" if language == "C" else f"{PREPARATION}\ncd source\nln -sfn ../shop\n{command}"
        status, out = run("bash", "-ec", script, cwd=folder, env={**environment, "GOPROXY": "off", "CARGO_NET_OFFLINE": "true"})
        if not check(f"{language}: the manual's commands build a program", status == 0, out):
            continue
        shutil.move(folder / "shop", root / f"moved {language}")
        status, out = run("unshare", "--mount", "--net", "--pid", "--kill-child", "sh", "-c", enter, root, f"/moved {language}/bin/shop", env=settings)
        check(f"{language}: it runs elsewhere, with only glibc", status == 0 and re.search(f"^{expected}", out, re.M), out)


def copy_glibc(library: Path, root: Path) -> None:
    needed = re.findall(r"(/\S*/(?:lib(?:c|m|dl|rt|pthread)\.so|ld-linux)\S*) \(", must("ldd", library))
    for path in map(Path, needed):
        target = root / path.relative_to("/")
        target.parent.mkdir(parents=True, exist_ok=True)
        shutil.copy(path, target)


def main() -> None:
    if not shutil.which("patchelf") or os.environ.get("SANITIZER", "none") != "none":
        print("the tarball's library needs patchelf, and a build without sanitizers")
        sys.exit(77)
    with workspace() as name:
        folder = Path(name)
        tree = folder / "tree"
        must(SOURCE / "tools/packaging/tarball_library.py", sys.argv[1], tree)
        (tree / "share/doc/coterie").mkdir(parents=True)
        check_names(tree)
        if os.geteuid() == 0 and run("unshare", "--mount", "--net", "--pid", "--fork", "true")[0] == 0:
            copy_glibc(tree / "lib/libcoterie.so", folder / "root")
            check_programs(tree, folder / "work", folder / "root", ["C", "Go"], dict(os.environ))
        else:
            skip("the programs", "a clean root needs root and namespaces")
    finish()


if __name__ == "__main__":
    main()
