#!/usr/bin/env python3
"""Installs and runs the tarball and the clients' packages as an unprivileged user, each in a clean root without a compiler or a network.

package_users has the programs that run there. installed.py tests the Debian packages, and program_packages.py the details of the wrappers.
It compiles the build for glibc 2.28, and also runs it in a root that has only that glibc.

usage: CXX=c++ PYTHONPATH=tests/integration COTERIE=build/tools/coterie/coterie packages.py [DIRECTORY]
With DIRECTORY, it tests the packages there instead of running tools/package. They must have been built with --url.
"""

import json
import os
import pathlib
import re
import shutil
import subprocess
import sys
import tarfile
import zipfile
from xml.etree import ElementTree

from installed import BUILD, SOURCE, clean_root, must, run
from nodes import COTERIE, check, finish, same, skip, workspace

sys.path.append(str(SOURCE / "tests/clients"))
sys.path.append(str(SOURCE / "tests/guest"))
import shipping  # noqa: E402
from client_builds import missing_node  # noqa: E402

PROGRAMS = pathlib.Path(__file__).resolve().with_name("package_users")
VERSION = must(COTERIE, "--version").split()[1]
CLI = f"coterie-{VERSION}-linux-{os.uname().machine}"
WHEEL = f"coterie-{VERSION}-py3-none-any.whl"
NPM = f"coterie-{VERSION}.tgz"
JARS = {f"coterie-{name}-{VERSION}": main_class for name, main_class in (
    ("client", "coterie/Coterie"), ("caffeine", "coterie/caffeine/CoherentCache"),
    ("spring", "coterie/spring/CoterieCacheManager"), ("testing", "coterie/testing/LocalCluster"))}
NPM_BIN = f"coterie-bin-linux-{'x64' if os.uname().machine == 'x86_64' else 'arm64'}-{VERSION}.tgz"
JAR_BIN = f"coterie-bin-linux-{os.uname().machine}-{VERSION}"
PNPM = "pnpm@12.32.0"
ENVIRONMENT = {"PATH": "/home/user/bin:/usr/sbin:/usr/bin:/sbin:/bin", "HOME": "/home/user", "LC_ALL": "C.UTF-8", "COTERIE_DEVELOPMENT": "1"}


class machine(clean_root):
    """A clean root with these Debian packages."""

    def __init__(self, path, packages, *debian_packages):
        super().__init__(path, ["tzdata", *debian_packages])
        self.home = path / "home/user"
        shutil.copytree(packages, path / "packages")
        shutil.copytree(PROGRAMS, self.home, dirs_exist_ok=True)
        must("chown", "-R", "daemon:", self.home)
        (path / "tmp").chmod(0o1777)
        compilers = [p for p in (path / "usr").rglob("*") if p.name in ("cc1", "cc1plus", "clang", "javac", "tsc") and p.is_file()]
        same(f"the root for {path.name} has no compiler", compilers, [])

    def install_tarball(self) -> None:
        """Puts the tarball in a path with a space, and a symbolic link to its CLI on the PATH."""
        self.prints("the tarball's CLI starts there", f"tar -xf /packages/{CLI}.tar.gz; mv {CLI} 'moved here'; mkdir bin; "
                    "ln -s ~/'moved here/bin/coterie' bin; coterie --version | cut -d ' ' -f 2", VERSION)

    def prints(self, what, script, expected="hello"):
        """Checks the output of a script. Its PID namespace ends any process that it leaves behind."""
        command = ["unshare", "--pid", "--kill-child", "--mount-proc", *self.command("bash", "-ec", f"cd; {script}; exit", user="daemon")]
        done = subprocess.run(command, env=ENVIRONMENT, stdin=subprocess.DEVNULL, capture_output=True, text=True, timeout=600, check=False)
        check(what, (done.returncode, done.stdout.strip()) == (0, expected), done.stdout[-1000:] + done.stderr[-2000:])

    def follow_guide(self, page, language, files, script, expected):
        """Saves the guide's first code blocks under these names. The script may use `run_worker`, which prints its first line."""
        blocks = re.findall(rf"^```{language}\n(.*?)^```", (SOURCE / "docs/how-to" / page).read_text(), re.M | re.S)
        for name, code in zip(files, blocks):
            (self.home / name).write_text(code)
        run_worker = 'run_worker() { "$@" > out & until [ -s out ]; do kill -0 $!; sleep 0.1; done; head -n 1 out; }'
        self.prints(f"the first example of {page} runs", f"{run_worker}; {script}", expected)


def add_mail(cli):
    """Returns a background command that adds the guides' entry once the worker's node runs."""
    return f"{{ until {cli} queue add mail welcome ann@example.com >&2; do sleep 0.2; done & }}"


def check_usage_errors(folder):
    for words in (["--only", "rpm"], ["--only", "deb,"], ["--only"], ["--built", "missing"], ["--fast"], ["--url", "https://a/<b>"], ["one", "two"]):
        status, out = run(SOURCE / "tools/package", *words, cwd=folder)
        check(f"tools/package {' '.join(words)} is a usage error", status == 2 and out.startswith("package: "), out)


def platform_wheel(packages: pathlib.Path) -> pathlib.Path:
    return packages / f"coterie_bin-{VERSION}-py3-none-manylinux_2_28_{os.uname().machine}.whl"


def check_checksums(packages):
    names = {p.name for p in packages.iterdir()} - {"SHA256SUMS"}
    jars = {name + suffix for name in (*JARS, JAR_BIN) for suffix in (".jar", "-sources.jar", "-javadoc.jar", ".pom")}
    debian = {p.name for p in packages.glob(f"*_{VERSION}-1_*.deb")}  # They exist only in a DIRECTORY of the caller.
    same("every package has the CLI's version", names, {f"{CLI}.tar.gz", WHEEL, platform_wheel(packages).name, NPM, NPM_BIN, *jars, *debian})
    same("no file exceeds PyPI's limit of 100 MB", [name for name in names if (packages / name).stat().st_size > 100e6], [])
    verified = run("sha256sum", "--check", "SHA256SUMS", cwd=packages, env=ENVIRONMENT)[1].splitlines()
    same("SHA256SUMS verifies every file", set(verified), {f"{name}: OK" for name in names})


def check_contains(archive, *expected):
    is_zip = archive.suffix in (".whl", ".jar")
    with zipfile.ZipFile(archive) if is_zip else tarfile.open(archive) as opened:
        names = opened.namelist() if is_zip else opened.getnames()
    same(f"{archive.name} is complete", [file for file in ("/LICENSE", *expected) if not any(name.endswith(file) for name in names)], [])


def check_tarball(folder, packages):
    root = machine(folder / "cli", packages, "mount")
    root.install_tarball()
    root.prints("it runs a node that keeps its data", "bash cli.sh")
    root.prints("its cache benchmark switches to glibc's allocator",
                "coterie bench cache --entries 100 --threads 1 --rounds 1 --lasts 1ms >out 2>errors; cat errors; grep -o 'allocator of libc' out",
                "allocator of libc")
    check("its help is that of this build, whose CLI11 can be older",
          (root.home / "moved here/share/man/man1/coterie.1").read_text() == (BUILD / "tools/packaging/coterie.1").read_text())
    root.prints("it needs only the system's glibc",
                "ldd 'moved here/bin/coterie' | grep '=>' | grep -vE 'moved here|lib(c|m|dl|rt|pthread)[.]so' || true", "")
    bundled = (root.home / "moved here/share/doc/coterie/bundled-packages.txt").read_text()
    same("it lists its libraries", [name for name in ("asio", "rocksdb", "ssl", "libstdc") if name not in bundled], [])
    licences = [f"licenses/{name}" for name in (*re.findall(r"^[^:\s]+", bundled, re.M), "common-licenses/GPL-3")]
    check_contains(packages / f"{CLI}.tar.gz", "man1/coterie.1", "completions/coterie", "libexec/coterie/coterie-bench", *licences)
    tree = folder / "tree"
    tree.symlink_to(root.home / "moved here")  # libraries.py cannot parse a path with a space in the loader's log.
    shipping.check_names(tree)
    archives = [path for part in ("main", "node", "own", "flags") for path in BUILD.glob(f"tests/guest/liblibraries_{part}.a")]
    status, out = run(SOURCE / "tests/guest/libraries.py", tree / "lib/libcoterie.so", *archives, seconds=600)
    check("its library is isolated from those of an application", status == 0 and "skipped" not in out, out)
    check_old_glibc(folder, root)


def check_old_glibc(folder: pathlib.Path, root: machine) -> None:
    """Runs the CLI and programs that ship the library in a root whose only other code is the loader and libraries of glibc 2.28."""
    must("micromamba", "create", "--yes", "--prefix", folder / "glibc", "--channel", "conda-forge", "sysroot_linux-64=2.28", "gcc=16", seconds=900)
    old = root.path / "old"
    shutil.copytree(next(folder.glob("glibc/*/sysroot/lib64")), old / "lib64", symlinks=True, ignore=shutil.ignore_patterns("*.a", "locale", "gconv"))
    shutil.copytree(root.home / "moved here", old / "opt")
    shutil.copytree(root.path / "usr/share/zoneinfo", old / "usr/share/zoneinfo", symlinks=True)
    for name in ("dev", "proc", "tmp"):
        (old / name).mkdir()
    (old / "coterie").write_text('#!/bin/sh\nexec chroot /old /opt/bin/coterie "$@"\n')
    (old / "coterie").chmod(0o755)
    script = "mount --rbind /dev /old/dev; mount -t proc proc /old/proc; chroot /old /lib64/libc.so.6; PATH=/old:$PATH; cd /; . /home/user/cli.sh"
    status, out = run("unshare", "--pid", "--kill-child", "--mount-proc", *root.command("bash", "-ec", script), env=ENVIRONMENT, seconds=600)
    check("it runs a node on glibc 2.28", status == 0 and "release version 2.28" in out and "\nhello" in out, out)
    for library in (old / "opt/lib/coterie/libcrypto.so.3", next(old.glob("opt/lib/coterie-*/libcoterie-crypto.so.3"))):
        paths = re.findall(rb'[\w/.-]*/(?:cert\.pem|certs)(?=\0)|OPENSSLDIR: "[^"]*"', library.read_bytes())
        same(f"{library.name} uses the system's CAs, and no path of the build", set(paths),
             {b"/etc/pki/tls/cert.pem", b"/etc/ssl/certs", b'OPENSSLDIR: "/etc/coterie/ssl"'})
    # This compiler links the programs with glibc 2.28.
    environment = {**os.environ, "PATH": f"{folder}/glibc/bin:{os.environ['PATH']}", "GOCACHE": str(folder / "go-cache")}
    shipping.check_programs(root.home / "moved here", folder / "shipping", old, ["C", "Go"], environment)
    shutil.copy(old / "opt/lib/coterie/libgcc_s.so.1", old / "lib64")  # Every Rust program needs it.
    shipping.check_programs(root.home / "moved here", folder / "shipping-rust", old, ["Rust"], environment)


def check_publishable(folder: pathlib.Path, packages: pathlib.Path) -> None:
    """Runs the offline checks of each ecosystem."""
    def passes(*words: object, expected: str = "") -> None:
        status, out = run(*words, cwd=packages)
        check(" ".join(pathlib.Path(str(word)).name for word in words), status == 0 and re.search(expected, " ".join(out.split())), out)

    # The jar tool of JDK 17 crashes when it validates a record class.
    must("micromamba", "create", "--yes", "--prefix", folder / "checks", "--channel", "conda-forge", "auditwheel", "twine", "openjdk>=21", seconds=900)
    for name in (*JARS, JAR_BIN):
        passes(folder / "checks/bin/jar", "--validate", "--file", f"{name}.jar")
    passes(folder / "checks/bin/twine", "check", "--strict", WHEEL, platform_wheel(packages))
    passes(folder / "checks/bin/auditwheel", "show", platform_wheel(packages), expected='following platform tag: "manylinux_2_(17|2[4-8])_')
    for name in (NPM, NPM_BIN):
        passes("npm", "publish", "--dry-run", "--offline", packages / name)
    for name in (*JARS, JAR_BIN):
        present = {element.tag.partition("}")[2] for element in ElementTree.parse(packages / f"{name}.pom").getroot()}
        required = {"groupId", "artifactId", "version", "name", "description", "url", "licenses", "developers", "scm"}
        same(f"{name}.pom has what Maven Central requires", required - present, set())


def check_links(packages: pathlib.Path) -> None:
    """A registry shows a README without the repository around it."""
    url = ElementTree.parse(packages / f"{JAR_BIN}.pom").findtext("{*}url")
    pages = {}
    for path in (packages / WHEEL, platform_wheel(packages)):
        with zipfile.ZipFile(path) as wheel:
            pages[path.name] = wheel.read(next(name for name in wheel.namelist() if name.endswith("/METADATA"))).decode()
        check(f"{path.name} names the repository", f"\nProject-URL: Repository, {url}\n" in pages[path.name])
    for name in (NPM, NPM_BIN):
        pages[name] = must("tar", "-xOf", packages / name, "package/README.md")
        manifest = json.loads(must("tar", "-xOf", packages / name, "package/package.json"))
        same(f"{name} names the repository", manifest.get("repository", {}).get("url"), f"git+{url}.git")
    for name, page in pages.items():
        targets = [link.removeprefix(f"{url}/blob/v{VERSION}/").partition("#")[0] for link in re.findall(r"\]\(([^#)\s][^)\s]*)\)", page)]
        same(f"the links of {name} work in a registry", [target for target in targets if not target.startswith("https://")
                                                         and (target.startswith(".") or not (SOURCE / target).exists())], [])


def make_repository(path):
    """Creates a bare git repository with the clients of the working tree."""
    must("git", "init", "--quiet", "--bare", path)
    git = ["git", "-C", SOURCE, f"--git-dir={path}", "--work-tree=.", "-c", "user.name=test", "-c", "user.email=test@localhost"]
    must(*git, "add", "LICENSE", "src/clients")
    must(*git, "commit", "--quiet", "--no-gpg-sign", "--message=clients")


def check_python(folder, packages):
    source = SOURCE / "src/clients/python"
    check_contains(packages / WHEEL, "coterie/py.typed", *(str(p.relative_to(source)) for p in source.glob("coterie/**/*.py")))
    root = machine(folder / "python", packages, "python3-venv", "python3-setuptools", "python3-wheel", "git")
    root.prints("Python passes its first test in three commands", "python3 -m venv venv >&2; "
                "venv/bin/pip install --no-index --find-links /packages 'coterie[bin]' >&2; venv/bin/python -m unittest first_test", "")
    root.prints("the wheel provides the CLI", "PATH=~/venv/bin:$PATH bash cli.sh")
    root.follow_guide("python-applications.md", "python", ["mail.py"], ". venv/bin/activate; coterie-worker mail >&2 & "
                      "python3 -c 'import mail; print(mail.send_welcome.enqueue(\"ada@example.org\").get(timeout=60))'", "sent to ada@example.org")
    root.install_tarball()
    use = "python -c 'import greetings; greetings.main()'"
    root.prints("the wheel runs a task", f"python3 -m venv a; . a/bin/activate; pip install --no-index /packages/{WHEEL} >&2; {use}")
    make_repository(root.home / "origin")
    must("chown", "-R", "daemon:", root.home / "origin")
    # Without a network, pip must use the system's setuptools.
    root.prints("pip installs from a git URL", "python3 -m venv --system-site-packages b; . b/bin/activate; pip install --no-index "
                f"--no-build-isolation 'git+file:///home/user/origin#subdirectory=src/clients/python' >&2; {use}")


def check_npm(folder, packages):
    exports = json.loads((SOURCE / "src/clients/typescript/package.json").read_text())["exports"]
    check_contains(packages / NPM, *re.findall(r'"\.(/dist/[^"]+)"', json.dumps(exports)))
    root = machine(folder / "npm", packages)
    # Debian's Node.js is too old, so the root gets the one on the PATH with its libraries.
    node = must("node", "--print", "process.execPath").strip()
    shutil.copy(node, root.path / "usr/bin/node")
    for name, library in re.findall(r"(\S+) => (/\S+)", must("ldd", node)):
        shutil.copy(library, root.path / f"usr/lib/{os.uname().machine}-linux-gnu" / name)
    npm = pathlib.Path(shutil.which("npm")).resolve()
    shutil.copytree(npm.parents[1], root.path / "opt/npm")
    root.prints("Node.js passes its first test in three commands", f"npm() {{ node /opt/npm/bin/{npm.name} \"$@\" >&2; }}; npm init --yes; "
                f"npm install --offline /packages/{NPM} /packages/{NPM_BIN}; node --test first_test.mjs >&2", "")
    root.prints("npx runs the CLI", "node /opt/npm/bin/npx-cli.js --offline coterie --version | cut -d ' ' -f 2", VERSION)
    root.prints("the npm package runs a worker", "node greetings.mjs")
    root.follow_guide("nodejs-applications.md", "js", ["mail.mjs", "worker.mjs"],
                      f"{add_mail('node_modules/.bin/coterie')}; run_worker node worker.mjs", "sent to ann@example.com")
    root.install_tarball()
    # npm cannot install from a repository's subdirectory, but pnpm can. It downloads TypeScript, so it runs outside the root.
    make_repository(folder / "origin")
    commit = must("git", f"--git-dir={folder}/origin", "rev-parse", "HEAD").strip()
    url = f"git+file://{folder}/origin#{commit}&path:src/clients/typescript"
    project = root.home / "from-git"
    project.mkdir()
    (project / "package.json").write_text("{}")
    must("npx", "--yes", PNPM, "add", f"--store-dir={folder}/store", f"--allow-build=coterie@{url}", url, cwd=project, seconds=900)
    root.prints("pnpm installs from a git URL", "rm -r node_modules; cp -r from-git/node_modules .; node greetings.mjs")


def check_java(folder, packages):
    for name, main_class in JARS.items():
        for suffix, extension in (("", "class"), ("-sources", "java"), ("-javadoc", "html")):
            check_contains(packages / f"{name}{suffix}.jar", f"{main_class}.{extension}")
    java = pathlib.Path("/usr/bin/java").resolve()
    root = machine(folder / "java", packages, must("dpkg-query", "-S", java).split(":")[0], "libspring-context-java")
    root.prints("Java passes its first test in one command",
                f"{java} -ea -cp /packages/coterie-client-{VERSION}.jar:/packages/{JAR_BIN}.jar FirstTest.java", "")
    root.prints("the jar provides the CLI", f"{java} -jar /packages/{JAR_BIN}.jar --version | cut -d ' ' -f 2", VERSION)
    root.follow_guide("java-applications.md", "java", ["Mailer.java"], f"{add_mail(f'{java} -jar /packages/{JAR_BIN}.jar')}; run_worker {java} "
                      f"-cp /packages/coterie-client-{VERSION}.jar:/packages/{JAR_BIN}.jar Mailer.java", "sent to ann@example.com")
    jars = [*(f"/packages/{name}.jar" for name in (*JARS, JAR_BIN)), "/usr/share/java/spring3-core.jar", "/usr/share/java/spring3-context.jar"]
    must("javac", "--release", "17", "-cp", ":".join(f"{root.path}{jar}" for jar in jars), root.home / "Greetings.java")
    root.prints("the jars run a Spring cache", f"{java} -cp .:{':'.join(jars)} Greetings")


def main():
    if os.geteuid() != 0 or not shutil.which("dpkg-query") or run("unshare", "--mount", "--net", "--pid", "--fork", "true")[0] != 0:
        print("a clean root needs Debian, root and namespaces")
        sys.exit(77)
    if why := missing_node() if shutil.which("micromamba") else "the build for glibc 2.28 needs micromamba":
        print(why)
        sys.exit(77)
    os.umask(0o022)
    with workspace("coterie-packages-") as name:
        folder = pathlib.Path(name)
        packages = pathlib.Path(sys.argv[1]).resolve() if sys.argv[1:] else folder / "packages"
        if not sys.argv[1:]:
            must(SOURCE / "tools/package", "--url", "https://example.org/coterie",
                 "--only", "tarball,python,npm,java,python-bin,npm-bin,java-bin", packages, seconds=5400)
        check_usage_errors(folder)
        check_checksums(packages)
        check_publishable(folder, packages)
        check_links(packages)
        check_tarball(folder, packages)
        check_npm(folder, packages)
        for check_client, runtime in ((check_python, "python3-venv"), (check_java, "libspring-context-java")):
            if run("dpkg-query", "-W", "-f=${db:Status-Status}", runtime) == (0, "installed"):
                check_client(folder, packages)
            else:
                skip(check_client.__name__, f"it needs the Debian package {runtime}")
    finish()


if __name__ == "__main__":
    main()
