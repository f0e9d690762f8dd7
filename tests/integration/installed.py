#!/usr/bin/env python3
"""Coterie as people install it: as Debian packages in a clean root, by `meson install`, and as a subproject of their own.

The root is made of this machine's own packages: only those that ours depend on, so it has Debian's C++ runtime and no compiler.
What runs there has a network of its own.

usage: COTERIE=build/tools/coterie/coterie installed.py [--all]
With --all the subproject is compiled, too, and its main runs: that takes some minutes, so CI leaves it out.
"""

import atexit
import configparser
import contextlib
import os
import pathlib
import re
import shutil
import signal
import socket
import subprocess
import sys

from certificates import authority
from nodes import CLI_TIMEOUT, COTERIE, TIMEOUT, check, eventually, finish, same, skip, workspace

SOURCE = pathlib.Path(__file__).resolve().parents[2]
BUILD = pathlib.Path(COTERIE).resolve().parents[2]
PROGRAM = re.search(r"```cpp\n(.*?)```", (SOURCE / "docs/reference/cpp.md").read_text(), re.S)[1]
COMPILE, CMAKE = re.search(r"## Link an application.*?```sh\n(.*?)```.*?```cmake\n(.*?)```", (SOURCE / "docs/how-to/install.md").read_text(), re.S).groups()
VERSION = subprocess.check_output([SOURCE / "tools/version"], text=True).strip()
MAJOR = int(VERSION.split(".")[0])
PACKAGES = ["coterie", "libcoterie-dev", f"libcoterie{MAJOR}"]
USR_MERGED = ("bin", "sbin", "lib", "lib32", "lib64", "libx32")


def run(*words, seconds=250, **more):
    """Exit status, and everything it said."""
    done = subprocess.run([str(w) for w in words], stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, timeout=seconds, **more)
    return done.returncode, done.stdout


def must(*words, **more):
    status, out = run(*words, **more)
    if status != 0:
        raise RuntimeError(f"{' '.join(map(str, words))[:200]}: {out[-1500:]}")
    return out


# ---- a clean root ---------------------------------------------------------------------------------------------------

def with_dependencies(wanted):
    """Installed packages: these, the essential ones, and all that they need."""
    packages, providers = {}, {}
    fields = "${Package}\t${binary:Package}\t${Essential}\t${Provides}\t${Pre-Depends}, ${Depends}\t${db:Status-Status}\n"
    for line in must("dpkg-query", "-W", "-f", fields).splitlines():
        name, full, essential, provides, needs, status = line.split("\t")
        if status == "installed":
            packages.setdefault(name, (full, needs))
            for other in re.findall(r"([\w.+-]+)(?: \([^)]*\))?(?:, |$)", provides):
                providers.setdefault(other, name)
            if essential == "yes":
                wanted = [*wanted, name]
    found, todo = {}, list(wanted)
    while todo:
        name = todo.pop()
        name = name if name in packages else providers.get(name)
        if name is None or name in found:
            continue
        found[name], needs = packages[name]
        for alternatives in needs.split(","):
            names = [re.split(r"[ (:]", a.strip())[0] for a in alternatives.split("|")]
            todo += [n for n in names if n in packages or n in providers][:1]
    return sorted(found.values())


class clean_root:
    def __init__(self, path, wanted):
        self.path = path
        for name in ("usr", "proc", "dev", "run", "root", "etc", "var/lib/dpkg/info", "var/lib/dpkg/updates", "var/log", "home/user"):
            (path / name).mkdir(parents=True, exist_ok=True)
        (path / "tmp").mkdir(mode=0o1777)
        for name in USR_MERGED:
            if os.path.islink("/" + name):
                (path / name).symlink_to("usr/" + name)
        packages = with_dependencies(wanted)
        files = {"usr/bin/sh"}
        files |= {f"var/lib/dpkg/info/{name}" for name in os.listdir("/var/lib/dpkg/info") if name.rpartition(".")[0] in packages}
        for package in packages:
            for file in pathlib.Path(f"/var/lib/dpkg/info/{package}.list").read_text().split("\n"):
                file = file.strip("/")
                if file.split("/")[0] in USR_MERGED:
                    file = "usr/" + file
                if file not in ("", ".") and not re.match(r"usr/share/(doc|man|locale|info)/", file) and os.path.lexists("/" + file):
                    files.add(file)
        names = "\n".join(sorted(files))
        must("sh", "-c", 'tar -C / -c --no-recursion --verbatim-files-from -T - | tar -x --keep-directory-symlink -C "$0"', path, input=names)
        must("ldconfig", "-r", path)  # This machine's links may point to newer libraries that belong to no package.
        (path / "var/lib/dpkg/status").write_text(must("dpkg-query", "-s", *packages))
        for name in ("passwd", "group"):
            shutil.copy(f"/usr/share/base-passwd/{name}.master", path / "etc" / name)
        (path / "etc/shadow").touch(mode=0o640)
        (path / "etc/hosts").write_text("127.0.0.1 localhost\n")

    def command(self, *words, user="root"):
        """The same process all the way down, so that a signal reaches it."""
        script = 'mount --rbind /dev "$0/dev" && mount --rbind /proc "$0/proc" && ip link set lo up && exec chroot --userspec="$1" "$0" "${@:2}"'
        return ["unshare", "--mount", "--net", "bash", "-c", script, str(self.path), f"{user}:{user}", *map(str, words)]

    def run(self, *words):
        clean = {"PATH": "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin", "HOME": "/root", "LC_ALL": "C.UTF-8"}
        return run(*self.command(*words), env=clean)

    def files(self):
        """Without what dpkg writes about itself, caches and logs."""
        found = {str(p.relative_to(self.path)) for top in ("etc", "home", "opt", "usr", "var") for p in (self.path / top).rglob("*")}
        return {f for f in found
                if not re.match(r"var/(lib/dpkg|log|cache)/|etc/(ld\.so\.cache|(passwd|group|shadow|gshadow|subuid|subgid)-?|\.pwd\.lock)$", f)}


# ---- what the packages do ---------------------------------------------------------------------------------------------

def debian_packages(folder):
    """Returns the packages of the build, and the names of those that they depend on. Skips the test if the build cannot have any."""
    if (BUILD / "env/environment.yml").exists():
        print("the Debian packages need a build with Debian's libraries")
        sys.exit(77)
    must(SOURCE / "tools/package", "--built", BUILD, "--only", "deb", "--url", "https://example.org/coterie", folder,
         env={**os.environ, "DPKG_DEB_COMPRESSOR_TYPE": "none"})
    packages = sorted(folder.glob("*.deb"))
    return packages, {re.split(r"[ (]", d)[0] for p in packages for d in must("dpkg-deb", "-f", p, "Depends").strip().split(", ")}


def check_packages(packages):
    check("three packages", [p.name.split("_")[0] for p in packages] == PACKAGES, packages)
    check("they name the repository", all(must("dpkg-deb", "--field", p, "Homepage") == "https://example.org/coterie\n" for p in packages))
    if shutil.which("lintian"):
        status, out = run("lintian", "--fail-on", "error", "--suppress-tags", "bogus-mail-host,bogus-mail-host-in-debian-changelog", *packages)
        check("lintian has no errors", status == 0, out)
    else:
        skip("lintian", "it is not installed")
    files = re.findall(r" \./(\S*[^/\s])(?: -> .*)?$", must("dpkg-deb", "--contents", packages[-1]), re.M)
    shared = [file for file in files if not re.search(rf"coterie(-|\.so\.)?{MAJOR}\b", file)]
    check("the library's package can be installed beside that of another soname",
          files and not shared and not must("dpkg-deb", "--field", packages[-1], "Conflicts", "Breaks", "Replaces").strip(), shared)


def build_for(root, script, prefix="usr"):
    """Runs a script in the user's home, with this machine's compilers and the root's installation of coterie."""
    pkgconfig = next(root.path.glob(f"{prefix}/lib/**/pkgconfig/coterie.pc")).parent
    environment = {"PKG_CONFIG_PATH": str(pkgconfig), "PKG_CONFIG_SYSROOT_DIR": str(root.path), "CMAKE_PREFIX_PATH": str(root.path / prefix),
                   "GOCACHE": str(BUILD / "tests/guest/go-cache"), "GOPROXY": "off"}
    return run("sh", "-ec", script, cwd=root.path / "home/user", env=os.environ | environment)


def check_host(root, what, script, command, expected="import number 1", prefix="usr"):
    status, out = build_for(root, script, prefix)
    if status == 0:
        status, out = root.run("sh", "-ec", f"cd /home/user; rm -rf shop-data; {command}")
    check(what, status == 0 and expected in out.splitlines(), out)


def host_programs(root):
    """The manual's programs, as its readers would build them."""
    home = root.path / "home/user"
    (home / "main.cpp").write_text(PROGRAM)
    shutil.copy(SOURCE / "docs/examples/c_host.c", home)
    shutil.copytree(SOURCE / "tests/guest/shipped", home / "go")
    check_host(root, "the C++ reference's program runs", COMPILE, "./a.out")
    for compiler in ["cc"] + ["/usr/bin/gcc -Dnullptr=NULL"] * os.path.exists("/usr/bin/gcc"):  # Debian's compiler lacks that part of C23.
        check_host(root, f"a C program from {compiler} runs without an rpath",
                   f"{compiler} c_host.c $(pkg-config --cflags --libs-only-L coterie) -lcoterie -o c_host", "./c_host shop-data", "welcome: ann")
    if shutil.which("go"):
        check_host(root, "a Go program runs", "cd go; go build -o shop",
                   "COTERIE_NODE_DATA=shop-data COTERIE_NODE_BIND=127.0.0.1:0 COTERIE_NODE_BOOTSTRAP=single go/shop", "start 1")
    else:
        skip("a Go program", "it needs go")
    if shutil.which("cmake") and [int(n) for n in re.findall(r"\d+", must("cmake", "--version"))] >= [4, 4]:
        with_cmake(root)
    else:
        skip("find_package", "it needs CMake 4.4")


def with_cmake(root):
    home = root.path / "home/user"
    (home / "CMakeLists.txt").write_text(CMAKE)
    package = next(root.path.glob("usr/lib/*/cmake/coterie")).relative_to(root.path / "usr")
    check_host(root, "the manual's CMake project runs", "cmake -S . -B cmake; cmake --build cmake", "cmake/shop")
    requests = {"1.3": 1, VERSION: 1, f"{MAJOR + 1}": 0, f"1.3...<{MAJOR + 1}": 1, f"1.3...{VERSION}": 1, f"1.3...<{VERSION}": 0,
                f"1.3...{MAJOR - 1}.9": 0, f"{MAJOR + 1}...{MAJOR + 2}": 0}
    (home / "CMakeLists.txt").write_text(CMAKE + "".join(
        f'find_package(coterie {request} QUIET)\nmessage("request {request} ${{coterie_FOUND}}")\n' for request in requests))
    status, out = build_for(root, f"cmake -S . -B cmake -Dcoterie_DIR={root.path / package}")
    check("CMake also finds the package through the link /lib", status == 0, out)
    same("find_package accepts older versions, and ranges that include this one",
         {request: int(found) for request, found in re.findall(r"^request (\S+) (\d)$", out, re.M)}, requests)


def private_runtime(root):
    """An older libstdc++ could hang a program, so the loader must refuse it. Only that of GCC 16 and later has GLIBCXX_3.4.35."""
    files = [root.path / "usr/bin/coterie", *root.path.glob("usr/lib/*/libcoterie.so.*.*")]
    for file in files:
        needed = re.findall(r"Name: GLIBCXX_3\.4\.(\d+)", must("readelf", "--version-info", file))
        check(f"{file.name} needs the shared libstdc++ of GCC 16", max(map(int, needed), default=0) >= 35, needed)
    debian = next(root.path.glob("usr/lib/*-linux-*/libstdc++.so.6")).relative_to(root.path)
    status, out = root.run("env", "--chdir=/home/user", f"LD_PRELOAD=/{debian}", "./c_host")
    check("the loader refuses a program that has loaded Debian's libstdc++", status != 0 and re.search(r"GLIBCXX_3\.4\.35' not found", out), out)
    for name in (PACKAGES[0], PACKAGES[-1]):
        check(f"{name} has the licence of libstdc++", "GCC RUNTIME LIBRARY EXCEPTION" in (root.path / f"usr/share/doc/{name}/copyright").read_text())


class service:
    """Starts the unit as systemd does, and hears what it is told."""

    def __init__(self, root, unit, *more):
        settings = unit["Service"]
        user, runtime = settings["User"], root.path / "run" / settings["RuntimeDirectory"]
        uid = int(re.search(rf"^{user}:x:(\d+)", (root.path / "etc/passwd").read_text(), re.M)[1])
        runtime.mkdir(mode=int(settings["RuntimeDirectoryMode"], 8), exist_ok=True)
        os.chown(runtime, uid, uid)
        path = root.path / "run/notify"
        path.unlink(missing_ok=True)
        self.manager = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)
        # By its folder's descriptor: the path may be too long for a socket.
        folder = os.open(path.parent, os.O_RDONLY)
        self.manager.bind(f"/proc/self/fd/{folder}/notify")
        os.close(folder)
        path.chmod(0o777)
        self.manager.setblocking(False)
        self.heard = set()
        environment = {"PATH": "/usr/sbin:/usr/bin:/sbin:/bin", "NOTIFY_SOCKET": "/run/notify", "WATCHDOG_USEC": "300000",
                       "RUNTIME_DIRECTORY": "/run/" + settings["RuntimeDirectory"]}
        self.log = open(root.path / "run/node.log", "w+", encoding="utf-8")
        self.process = subprocess.Popen(root.command(*settings["ExecStart"].split(), *more, user=user), env=environment,
                                        stdout=self.log, stderr=self.log)
        atexit.register(self.process.kill)

    def hears(self, wanted):
        def heard():
            with contextlib.suppress(BlockingIOError):
                while True:
                    self.heard.update(self.manager.recv(1000).decode().split("\n"))
            return self.heard
        return eventually(lambda: wanted in heard(), closely=True)

    def said(self):
        self.log.seek(0)
        return self.log.read()

    def end(self):
        self.process.send_signal(signal.SIGTERM)
        try:
            return self.process.wait(TIMEOUT)
        except subprocess.TimeoutExpired:
            self.process.kill()
            return None


def as_service(root):
    file = root.path / "lib/systemd/system/coterie.service"
    unit = configparser.ConfigParser(strict=False, interpolation=None)
    unit.optionxform = str
    unit.read(file)
    check("no start timeout interrupts the scan after disk corruption", unit["Service"].get("TimeoutStartSec") == "infinity")
    if shutil.which("systemd-analyze"):
        here = root.path / "run/coterie.service"  # its program and pages are looked for on this machine
        here.write_text(file.read_text().replace("/usr/bin/coterie", COTERIE).replace("Documentation=", "#"))
        status, out = run("systemd-analyze", "verify", here)
        ours = "\n".join(line for line in out.splitlines() if "coterie" in line)
        check("systemd accepts the unit", status == 0 and not ours, out)
    else:
        skip("systemd-analyze", "it is not installed")
    s = service(root, unit)
    check("the unit starts from the sample as it stands", s.hears("READY=1"))
    check("its watchdog hears it", s.hears("WATCHDOG=1"))
    s.hears("STATUS=ready")
    status, out = run(*root.command("coterie", "--timeout", CLI_TIMEOUT, "members", user="coterie"))
    check("its user finds the node", status == 0 and "alive" in out, out)
    status, out = run(*root.command(*unit["Service"]["ExecStop"].removeprefix("-").split(), user="coterie"))
    check("the unit asks the gate before it stops", status == 1 and "not now" in out, out)
    check("SIGTERM ends it with 0", s.end() == 0, s.said())

    sample = root.path / "etc/coterie/coterie.toml"
    before = sample.read_text()
    sample.write_text(re.sub(r"^#(?! )", "", before, flags=re.M))
    files = ("node.pem", "node.key", "ca.pem", "api.pem", "api.key")
    secrets = [root.path / "var/lib/coterie/cluster.key", *(root.path / "etc/coterie" / n for n in files)]
    must(COTERIE, "key", "generate", secrets[0])
    ours = authority(root.path / "home/user/authority")
    ours.give("a")
    for made, file in zip(("a.crt", "a.key", "authority.pem", "a.crt", "a.key"), secrets[1:]):
        shutil.copy(ours.folder / made, file)
    for file in secrets:
        file.chmod(0o600)
        shutil.chown(file, (root.path / "run" / unit["Service"]["RuntimeDirectory"]).stat().st_uid)
    s = service(root, unit, "--seeds", "127.0.0.1:7400", "--bootstrap-expect", "0")
    check("and with every setting opened", s.hears("STATUS=ready"))
    check("then ends with 0", s.end() == 0, s.said())
    sample.write_text(before)
    for file in secrets:
        file.unlink()


# ---- what the command says of itself ----------------------------------------------------------------------------------

def told(path=()):
    """Command -> the names that its --help lists: commands, options."""
    out = must(COTERIE, *path, "--help")
    listed = "".join(re.findall(r"^(?:Commands|\w+ commands):\n((?:  .*\n)*)", out, re.M))
    commands = re.findall(r"^  ([\w-]+)", listed, re.M)
    found = {path: (commands, re.findall(r"^  (?:-h, )?(--[\w-]+)", out, re.M))}
    for name in commands:
        found |= told((*path, name))
    return found


def pages(root):
    commands = told()
    check("--help lists commands", len(commands) > 40, len(commands))
    manual = must("gzip", "-dc", root.path / "usr/share/man/man1/coterie.1.gz").replace("\\-", "-")
    missing = [" ".join(path) for path, (below, _) in commands.items() if not below and f'.SS "coterie {" ".join(path)} ' not in manual]
    sections = dict(re.findall(r'^\.SS "coterie ([a-z -]+?) [\[A-Z].*?\n(.*?)(?=^\.S[SH])', manual, re.M | re.S))
    missing += [f"{' '.join(path)} {o}" for path, (below, options) in commands.items() if not below for o in options
                if o != "--help" and f"\\fB{o}\\fR" not in sections.get(" ".join(path), "")]
    check("coterie(1) has each command and option", not missing, missing)
    check("a switch that excludes another takes no value there", "\\fB--ready\\fR\nCheck readiness" in manual, sections.get("status"))
    sample = (root.path / "etc/coterie/coterie.toml").read_text()
    settings = [o[2:] for o in commands[("run",)][1] if o not in ("--help", "--config")]
    missing = [s for s in settings if not re.search(rf"^#?{s} = ", sample, re.M)]
    check("the sample has each setting", len(settings) > 15 and not missing, missing)
    page = must("gzip", "-dc", root.path / "usr/share/man/man5/coterie.toml.5.gz").replace("\\-", "-")
    missing = [s for s in settings if f"\\fB{s} = " not in page]
    check("and so has coterie.toml(5)", not missing, missing)
    for shell, file in {"bash": "bash-completion/completions/coterie", "zsh": "zsh/vendor-completions/_coterie",
                        "fish": "fish/vendor_completions.d/coterie.fish"}.items():
        check(f"the completion for {shell} is installed", (root.path / "usr/share" / file).read_text() == must(COTERIE, "completion", shell))


# ---- without packages ---------------------------------------------------------------------------------------------------

def installed_by_meson(root):
    """To /usr/local, and to a home. Such an installation uses the compiler's libstdc++, so the root gets that."""
    shutil.copy(re.search(r"libstdc\+\+\S* => (\S+)", must("ldd", COTERIE))[1], next(root.path.glob("usr/lib/*-linux-*/libstdc++.so.6")))
    must("meson", "install", "-C", BUILD, "--no-rebuild", "--quiet", "--destdir", root.path / "tree")
    prefix = next(p.parent.parent for p in (root.path / "tree").rglob("bin/coterie"))
    shutil.copytree(prefix, root.path / "usr/local", symlinks=True, dirs_exist_ok=True)
    status, out = root.run("coterie", "--version")
    check("meson install: the command starts", status == 0 and out.startswith("coterie "), out)
    check_host(root, "and programs are built with what is there", COMPILE, "ldconfig; ./a.out", prefix="usr/local")
    (root.path / "usr/local").rename(root.path / "home/user/.local")
    status, out = root.run("/home/user/.local/bin/coterie", "--version")
    check("it starts in a home, too", status == 0 and out.startswith("coterie "), out)
    status, out = root.run("/home/user/.local/bin/coterie", "bench", "cache", "--entries", "100", "--threads", "1", "--rounds", "1", "--lasts", "10ms")
    check("coterie bench finds the installed benchmarks", status == 0, out)


HOST = """#include <atomic>
#include <coterie/coterie.hpp>
#include <cstdio>

int main(int, char** arguments) {
  coterie::node_settings settings;
  settings.set("name", "a").set("seeds", arguments[1]).set("bind", arguments[1]).set("data", arguments[2]).set("bootstrap", "single");
  auto node = coterie::node::start(settings);
  if (!node.wait_ready(std::chrono::seconds(20))) return 1;
  std::atomic<bool> ran = false;
  auto runner = node.jobs().register_runner("mail", [&](const coterie::job_run&) {
    ran = true;
    ran.notify_all();
    return coterie::job_result{};
  });
  node.jobs().schedule_job("mail.once", {.runner = "mail", .when = coterie::once{}});
  ran.wait(false);
  std::puts("the job ran");
}
"""


def as_subproject(folder):
    """From a git URL, in a project whose option and program have names that coterie has, too."""
    origin, host = folder / "origin", folder / "host"
    (host / "subprojects").mkdir(parents=True)
    must("git", "init", "-q", origin)
    must("git", "-C", origin, "config", "core.compression", "0")
    must("git", "-C", origin, "config", "pack.window", "0")
    must("sh", "-c", 'git -C "$0" ls-files -z --cached --others --exclude-standard | tar -C "$0" -c --null -T - | tar -x -C "$1"', SOURCE, origin)
    must("git", "-C", origin, "add", "-A")
    must("git", "-C", origin, "-c", "user.name=test", "-c", "user.email=test@localhost", "commit", "-qm", "as it stands")
    (host / "subprojects/coterie.wrap").write_text(f"[wrap-git]\nurl = file://{origin}\nrevision = HEAD\ndepth = 1\n\n[provide]\ncoterie = coterie_dep\n")
    (host / "meson_options.txt").write_text("option('tests', type: 'string', value: 'mine')\n")
    (host / "meson.build").write_text("project('shop', 'cpp', default_options: ['cpp_std=c++20'])\n"
                                      "executable('coterie', 'main.cpp', dependencies: dependency('coterie'))\n")
    (host / "main.cpp").write_text(HOST)
    status, out = run("meson", "setup", host / "build", host, "--buildtype=plain", "-Dcoterie:merged=true")
    check("a project with coterie.wrap is configured", status == 0, out[-1500:])
    built = must("ninja", "-C", host / "build", "-t", "targets", "all")
    check("without our tests and command", not re.search(r"subprojects/coterie/(tests|tools(?!/codecs)|docs)/\S+: (?!phony)", built))
    if "--all" not in sys.argv:
        return
    status, out = run("ninja", "-j", must(SOURCE / "tools/jobs").strip(), "-C", host / "build", seconds=900)
    check("it is built", status == 0, out[-1500:])
    status, out = run("unshare", "--net", "sh", "-c", 'ip link set lo up && exec "$0" 127.0.0.1:7400 "$1"', host / "build/coterie", folder / "home")
    check("and its main runs a job", (status, out) == (0, "the job ran\n"), out)


def main():
    if os.geteuid() != 0 or not shutil.which("dpkg-deb") or run("unshare", "--mount", "--net", "true")[0] != 0:
        print("a clean root needs Debian, root and namespaces")
        sys.exit(77)
    with workspace("coterie-package-") as name:
        folder = pathlib.Path(name)
        folder.chmod(0o755)
        packages, needed = debian_packages(folder / "packages")
        check_packages(packages)
        root = clean_root(folder / "root", needed)
        # Programs are built outside, so their rpath has the root's own path.
        inside = root.path / root.path.relative_to("/")
        inside.parent.mkdir(parents=True, exist_ok=True)
        inside.symlink_to(os.path.relpath(root.path, inside.parent))
        before = root.files()
        for package in packages:
            shutil.copy(package, root.path / "root")
        install = ["sh", "-c", "dpkg -i /root/*.deb"]
        status, out = root.run(*install)
        check("they install", status == 0, out)
        status, out = root.run("coterie", "--version")
        check("the command runs", status == 0 and out.startswith("coterie "), out)
        files = [root.path / "usr/bin/coterie", *root.path.glob("usr/lib/*/libcoterie.so.*.*")]
        told = [f.name for f in files if any(bytes(place) + b"/" in f.read_bytes() for place in (SOURCE, BUILD))]
        check("programs don't tell where they were built", len(files) == 2 and not told, told)
        pages(root)
        host_programs(root)
        private_runtime(root)
        as_service(root)

        (root.path / "etc/coterie/coterie.toml").open("a").write("# mine\n")
        status, out = root.run("sh", "-c", "dpkg --force-confold -i /root/*.deb && tail -n 1 /etc/coterie/coterie.toml")
        check("an upgrade keeps the settings", status == 0 and out.endswith("# mine\n"), out)
        shutil.rmtree(root.path / "home/user")
        (root.path / "home/user").mkdir()
        status, out = root.run("dpkg", "--remove", *PACKAGES)
        left = {f for f in root.files() - before if not f.startswith("var/lib/coterie/")}
        check("a removal leaves settings and data", status == 0 and left == {"etc/coterie", "etc/coterie/coterie.toml", "var/lib/coterie"}, left or out)
        status, out = root.run("dpkg", "--purge", *PACKAGES)
        left = root.files() - before
        check("a purge leaves nothing", status == 0 and not left and "coterie" not in (root.path / "etc/passwd").read_text(), left or out)
        (root.path / "home/user/main.cpp").write_text(PROGRAM)
        installed_by_meson(root)
        as_subproject(folder)
    finish()


if __name__ == "__main__":
    main()
