#!/usr/bin/env python3
"""Tests the wheel, npm package and jar that carry the program: their commands, the jar's cache, and the clients' lookup.

They wrap a script in place of the portable build, which packages.py tests. frameworks/typescript_cases has the lookup of Node.js.

usage: COTERIE=build/tools/coterie/coterie program_packages.py
"""

import os
import shlex
import shutil
import signal
import subprocess
import sys
import tempfile
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from installed import SOURCE, must, run
from nodes import COTERIE, alive, check, eventually, finish, same, skip

sys.path.append(str(SOURCE / "tests/clients"))
from client_builds import missing_node  # noqa: E402

JAVA = ["java", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC"]
PYTHON = "/usr/bin/python3"
LIBRARY_SIZE = 4 << 20
C_LIBRARY = ("include/coterie/coterie.h", "lib/libcoterie.so.1", "lib/coterie-1/libcoterie-z.so.1", "lib/pkgconfig/coterie.pc")
# With the argument `exec`, the packaged program becomes any other command.
PROGRAM = f'#!/bin/sh\n[ "$1" != exec ] || {{ shift; exec "$@"; }}\nexec {shlex.quote(os.path.abspath(COTERIE))} "$@"\n'
PRINT_SIGNALS = """
import os, signal
signals = {signal.SIGHUP, signal.SIGINT, signal.SIGTERM, signal.SIGUSR1}
signal.pthread_sigmask(signal.SIG_BLOCK, signals)
signal.alarm(120)
print(os.getpid(), flush=True)
while True:
    print(signal.sigwait(signals).name, flush=True)
"""


def wrap(language: str, folder: Path, version: str = "1.2.3") -> None:
    tree = folder / f"coterie-{version}-linux-{os.uname().machine}"
    files = {"bin/coterie": PROGRAM, "lib/coterie/library.so": "x" * LIBRARY_SIZE, "share/doc/coterie/LICENSE": "text"}
    for name, text in (files | dict.fromkeys(C_LIBRARY, "")).items():
        (tree / name).parent.mkdir(parents=True, exist_ok=True)
        (tree / name).write_text(text)
    (tree / "bin/coterie").chmod(0o755)
    must("tar", "-czf", f"{tree}.tar.gz", "-C", folder, tree.name)
    must(SOURCE / "tools/packaging/wrap_tarball", language, f"{tree}.tar.gz", folder)


def check_command(name: str, command: list[str]) -> None:
    same(f"{name} runs the CLI", run(*command, "--version"), run(COTERIE, "--version"))
    same(f"{name} passes on arguments, input and the exit status",
         run(*command, "exec", "sh", "-c", 'cat; printf "[%s]" "$@"; exit 7', "sh", "a b", "", "é*", input="in"), (7, "in[a b][][é*]"))
    check(f"{name} leaves SIGPIPE fatal", run(*command, "exec", "sh", "-c", "kill -s PIPE $$")[0] in (-signal.SIGPIPE, 128 + signal.SIGPIPE))
    with subprocess.Popen(["env", "--default-signal", *command, "exec", sys.executable, "-c", PRINT_SIGNALS],
                          stdout=subprocess.PIPE, text=True, start_new_session=True) as wrapper:
        assert wrapper.stdout
        pid = int(wrapper.stdout.readline())
        for number in (signal.SIGINT, signal.SIGTERM, signal.SIGUSR1):
            wrapper.send_signal(number)
            same(f"{name} passes on {number.name}", wrapper.stdout.readline().strip(), number.name)
        os.killpg(wrapper.pid, signal.SIGINT)
        seen = wrapper.stdout.readline()
        wrapper.send_signal(signal.SIGHUP)
        seen += wrapper.stdout.readline()
        wrapper.kill()
        check(f"killing {name} kills the program", eventually(lambda: not alive(pid)))
        same(f"with {name}, a signal to the process group arrives once", (seen + wrapper.stdout.read()).split(), ["SIGINT", "SIGHUP"])


def check_python(folder: Path) -> None:
    wrap("python", folder)
    site = folder / "site"
    must(PYTHON, "-m", "pip", "install", "--no-index", "--target", site, *folder.glob("*.whl"))
    same("the package omits the C library", [name for name in C_LIBRARY if (site / "coterie_bin" / name).exists()], [])
    check_command("the wheel's command", ["env", f"PYTHONPATH={site}", str(site / "bin/coterie")])

    def lookup(*path: Path, **variables: str) -> str:
        code = "from coterie._core.managed.program import find_program; print(find_program(SystemExit))"
        environment = {"PYTHONPATH": ":".join(map(str, (SOURCE / "src/clients/python", *path))), "PATH": str(site / "bin"), **variables}
        return str(run(PYTHON, "-B", "-c", code, env=environment)[1]).strip()

    same("Python prefers COTERIE_BIN", lookup(site, COTERIE_BIN=PYTHON), PYTHON)
    same("then the package", lookup(site), str(site / "coterie_bin/bin/coterie"))
    same("then the PATH", lookup(), str(site / "bin/coterie"))
    check("and otherwise names the package", "install the package coterie-bin" in lookup(PATH=str(folder)))


def check_npm(folder: Path) -> None:
    if why := missing_node():
        return skip("check_npm", why)
    wrap("npm", folder)
    (folder / "package.json").write_text("{}")
    must("npm", "install", "--offline", "--no-audit", "--ignore-scripts", *folder.glob("*.tgz"), cwd=folder)
    check_command("the npm package's command", [str(folder / "node_modules/.bin/coterie")])


def check_java(folder: Path) -> None:
    wrap("java", folder)
    jar = next(folder.glob("*-1.2.3.jar"))
    must("javac", "-d", folder, "-sourcepath", SOURCE / "src/clients/java/src/main/java", Path(__file__).with_name("package_users") / "Lookup.java")

    def lookup(class_path: str = f"{folder}:{jar}", **variables: str) -> str:
        return str(run(*JAVA, "-cp", class_path, "Lookup", env=os.environ | variables)[1]).strip()

    cache = Path(os.environ["XDG_CACHE_HOME"], "coterie-bin")
    same("Java prefers COTERIE_BIN, and then unpacks nothing", (lookup(COTERIE_BIN="named"), cache.exists()), ("named", False))
    same("without the jar, it uses the PATH", lookup(str(folder)), "coterie")
    with ThreadPoolExecutor() as pool:
        found = set(pool.map(lambda _: lookup(), range(3)))
    same("concurrent JVMs unpack one program", found, {str(program) for program in cache.glob("*/bin/coterie")})
    library = next(cache.glob("*/lib/coterie/library.so"))
    same("the cache is complete and private", (library.stat().st_size, cache.stat().st_mode & 0o777), (LIBRARY_SIZE, 0o700))
    library.write_text("truncated")
    same("a damaged cache is repaired", ({lookup()}, library.stat().st_size), (found, LIBRARY_SIZE))
    # Kubernetes does this to a volume with fsGroup. The group can then change a file without changing its size, or add one.
    must("chmod", "-R", "g+rwX", cache)
    library.write_text("y" * LIBRARY_SIZE)
    library.with_name("planted").symlink_to(folder)
    with ThreadPoolExecutor() as pool:
        same("concurrent JVMs accept a cache that the group could write", set(pool.map(lambda _: lookup(), range(2))), found)
    same("they make it private and unpack again, without following links",
         (cache.stat().st_mode & 0o777, set(library.read_text()), list(library.parent.iterdir()), jar.exists()), (0o700, {"x"}, [library], True))
    command = [*JAVA, "-jar", str(jar)]
    check_command("java -jar", command)

    def refuses(what: str, reason: str, *before: object) -> None:
        status, out = run(*before, *command, "--version", "é")
        check(f"java -jar explains {what}", status == 126 and out.startswith("coterie: ") and reason in out, out)

    refuses("an argument that its locale would corrupt", "set LC_ALL", "env", "LC_ALL=C")
    refuses("a cache that it cannot create", "set XDG_CACHE_HOME", "env", f"XDG_CACHE_HOME={jar}")
    cache.symlink_to(cache.rename(folder / "elsewhere"))
    refuses("a cache that is not its own", "is a link")
    for option, reason in (("noexec", "noexec"), ("ro", "set XDG_CACHE_HOME")):
        mounted = ["unshare", "--mount", "sh", "-c", f'mount -t tmpfs -o {option} none "$XDG_CACHE_HOME" && exec "$@"', "sh"]
        if run(*mounted, "true")[0] == 0:
            refuses(f"a cache that is mounted {option}", reason, *mounted)
        else:
            skip(f"a cache that is mounted {option}", "it needs root and namespaces")


def main() -> None:
    has_wheel = shutil.which(PYTHON) and run(PYTHON, "-c", "import pip, wheel")[0] == 0
    with tempfile.TemporaryDirectory(prefix="coterie-program-") as name:
        os.environ.update(XDG_CACHE_HOME=f"{name}/cache", LC_ALL="C.UTF-8")
        os.environ.pop("COTERIE_BIN", None)
        for test, is_possible in ((check_python, has_wheel), (check_npm, True), (check_java, shutil.which("javac"))):
            if is_possible:
                test(Path(tempfile.mkdtemp(dir=name)))
            else:
                skip(test.__name__, "the language's tools are not installed")
    finish()


if __name__ == "__main__":
    main()
