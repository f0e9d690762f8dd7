#!/usr/bin/env python3
"""Builds and lints the Java client's jar, and runs its README's examples and the JUnit tests in java/.

usage: COTERIE=path/to/coterie java.py [--timing] [CLASS... | --examples]
--timing runs only the tests with the tag "timing", which a pause of the machine can fail.
--examples runs only the README's examples.
With names such as QueuesTest, only those classes run. A test prints `do ORDER NAME` to act on a node or token, and reads a line in response.
Behaviour that all clients share is tested in tests/conformance.
"""

import concurrent.futures
import os
import pathlib
import re
import shutil
import signal
import subprocess
import sys
import tempfile
import threading
import zipfile
from xml.etree import ElementTree

HERE = pathlib.Path(__file__).resolve().parent
sys.dont_write_bytecode = True
sys.path.insert(0, str(HERE.parent / "integration"))

from client_builds import java_jar  # noqa: E402
from java_names import check_names  # noqa: E402
from nodes import COTERIE, LONG_TIMERS, TIMING, check, cluster, finish, skip, workspace  # noqa: E402
from ports import free_ports  # noqa: E402

SOURCE = HERE.parent.parent / "src/clients/java"
EXAMPLES = HERE.parent.parent / "docs/examples/java"
LIBRARIES = [pathlib.Path(f"/usr/share/java/{name}.jar") for name in (
    "h2", "org.apache.felix.framework", "junit-jupiter-api", "junit-jupiter-engine", "junit-jupiter-params", "junit-platform-console",
    "junit-platform-reporting")]
CLASS_PATH = os.pathsep.join(map(str, LIBRARIES))
MARK = '@Tag("timing")' if TIMING else "org.junit.jupiter.api.Test"
CLASSES = {file.stem: re.findall(r"package (.*);", file.read_text())[0] + "." + file.stem
           for file in sorted((HERE / "java").glob("*.java")) if MARK in file.read_text()}
# These classes mostly wait for other processes, so they get a JVM of their own. FailuresTest disturbs the nodes, and runs last.
SLOW, LAST = ["ManagedTest", "UnloadingTest", "WikiTest"], ["FailuresTest"]
QUICK = ["-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-XX:-UsePerfData"]
JAVAC = ["javac", *("-J" + word for word in QUICK), "-encoding", "UTF-8", "-proc:none"]
PATIENCE = 600
REPORTING = threading.Lock()
LAYERS = ["coterie.internal", "coterie.internal.transport", "coterie.internal.session", "coterie"]
FRAME = """import coterie.*;
import java.time.*;
import java.util.*;
import java.util.concurrent.*;

public class Examples {{
  public static void main(String[] arguments) throws Exception {{
{}
  }}
}}
"""


def run(*words: object, cwd: pathlib.Path | None = None, **environment: str) -> tuple[bool, str]:
    done = subprocess.run([str(w) for w in words], cwd=cwd, env=os.environ | environment, stdin=subprocess.DEVNULL,
                          stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, timeout=PATIENCE)
    return done.returncode == 0, done.stdout


def need_tools() -> None:
    missing = [tool for tool in ("java", "javac", "jar", "checkstyle", "openssl") if not shutil.which(tool)]
    missing += [jar.name for jar in LIBRARIES if not jar.exists()]
    if not missing:
        version = re.search(r"javac (\d+)", run("javac", "-version")[1])
        missing += [] if version and int(version[1]) >= 17 else ["javac 17"]
    if missing:
        print("not installed: " + ", ".join(missing))
        sys.exit(77)


def check_layers(jar: pathlib.Path) -> None:
    """Reads the compiled classes, so that it also sees dependencies without an import. A fixed order rules out cycles of packages."""
    with zipfile.ZipFile(jar) as made:
        uses = {(name.rpartition("/")[0].replace("/", "."), used.decode().replace("/", "."))
                for name in made.namelist() if name.endswith(".class") for used in re.findall(rb"(coterie(?:/[a-z]+)*)/[A-Z]", made.read(name))}
    upward = sorted(pair for pair in uses if not set(pair) <= set(LAYERS) or LAYERS.index(pair[0]) < LAYERS.index(pair[1]))
    check("each package uses only the layers below it", len(uses) > len(LAYERS) and not upward, upward)


def check_jar(jar: pathlib.Path) -> None:
    version = subprocess.check_output([COTERIE, "--version"], text=True).split()[1]
    with zipfile.ZipFile(jar) as made:
        check("it has the licence, and the pom its version", "META-INF/LICENSE" in made.namelist() and jar.name == f"coterie-client-{version}.jar"
              and f"<version>{version}</version>" in (SOURCE / "pom.xml").read_text(), made.namelist())
        deprecated = [name for name in made.namelist() if b"Deprecated" in made.read(name)]
        check("it deprecates nothing, which would fail a released program's build with -Werror", not deprecated, deprecated)
    check_layers(jar)


def build(folder: pathlib.Path) -> pathlib.Path:
    jar = java_jar(folder)
    whole, *parts = re.findall(r"```java\n(.*?)```", (SOURCE / "README.md").read_text(), re.S)
    (folder / "Hello.java").write_text(whole)
    # The example of a production node is only compiled.
    blocks = (f"if (arguments.length > 0) {{\n{p}}}\n" if "Coterie.node()" in p else f"try (var cluster = Coterie.connect()) {{\n{p}}}\n" for p in parts)
    (folder / "Examples.java").write_text(FRAME.format("".join(blocks)))
    sources = [*folder.glob("*.java"), *(HERE / "java").rglob("*.java"), *EXAMPLES.glob("*.java")]
    if not check("examples and tests compile against it",
                 *run(*JAVAC, "-Xlint:all,-try,-path,-classfile", "-Werror", "-cp", f"{jar}:{CLASS_PATH}", "-d", folder / "classes", *sources)):
        finish()
    return jar


class tested(cluster):
    """Three nodes, of which b has a port with TLS, and c a plain one."""

    def __init__(self, folder: pathlib.Path) -> None:
        super().__init__(folder)
        self.ttls: dict[str, str] = {}
        tls, plain = free_ports(2)
        self.doors = {"TLS": f"https://localhost:{tls}", "PLAIN": f"http://127.0.0.1:{plain}"}
        self.more = {"a": [], "c": ["--api", f"127.0.0.1:{plain}", "--api-names", "two.test"],
                     "b": ["--api", f"127.0.0.1:{tls}", "--api-certificate", str(folder / "api.pem"), "--api-certificate-key", str(folder / "api.key")]}
        for name in ("api", "other"):
            subprocess.run(["openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-subj", "/CN=localhost",
                            "-addext", "subjectAltName=DNS:localhost", "-keyout", f"{name}.key", "-out", f"{name}.pem"], cwd=folder, check=True)

    def obey(self, order: str, name: str, ttl: str = LONG_TIMERS["session-ttl"]) -> str:
        if order == "start":
            self.start(name, "--gate-delay", "0s", "--session-ttl", ttl, *self.more[name])
            self.ttls[name] = ttl
        elif order == "restore":
            self.signal(name, signal.SIGCONT)
            if ttl != self.ttls[name]:
                self.stop(name)
            if name not in self.running():
                self.obey("start", name, ttl)
        elif order == "await":
            self.nodes[name].wait(PATIENCE)
        elif order == "kill":
            self.kill(name)
        elif order == "token":
            return self.must("b", "token", "add", name, "--role", "write").strip()
        elif order == "revoke":
            self.must("b", "token", "remove", name)
        else:
            self.signal(name, {"freeze": signal.SIGSTOP, "stop": signal.SIGTERM}[order])
        return "done"


def report(results: pathlib.Path, classes: list[str]) -> None:
    cases = [case for file in results.glob("*.xml") for case in ElementTree.parse(file).iter("testcase")]
    for case in cases:
        problems = [part.text or part.tag for part in case if part.tag in ("failure", "error", "skipped")]
        name, seconds = re.sub(r"\(.*\)", "", case.attrib["name"]), float(case.attrib["time"])
        if "it needs root" in case.findtext("skipped", ""):
            skip(name, "it needs root")
            continue
        check(f"{case.attrib['classname'].rpartition('.')[2]}.{name}" + (f" ({seconds:.0f} s)" if seconds >= 3 else ""),
              not problems, re.sub(r"\tat (org|java)\..*", "", "".join(problems)))
    absent = {CLASSES[name] for name in classes} - {case.attrib["classname"] for case in cases}
    check("every class has run", not absent, absent)


def run_tests(nodes: tested, jar: pathlib.Path, classes: list[str]) -> None:
    folder, results = nodes.folder, nodes.folder / f"results-{classes[0]}"
    words = ["java", *QUICK, f"-Djdk.net.hosts.file={folder / 'hosts'}", "-cp", f"{jar}:{folder / 'classes'}:{CLASS_PATH}",
             "org.junit.platform.console.ConsoleLauncher", "--details=none", "--config=junit.jupiter.execution.timeout.default=4m",
             f"--reports-dir={results}", "--include-tag=timing" if TIMING else "--exclude-tag=timing",
             *(f"--select-class={CLASSES[name]}" for name in classes)]
    # With a runtime directory of their own, managed nodes stay hidden from the test of discovery.
    settings = {"FOLDER": str(folder), "JAR": str(jar), "XDG_RUNTIME_DIR": tempfile.mkdtemp(dir=folder),
                "WIKI_PORTS": ",".join(map(str, free_ports(3)))}
    with open(folder / f"java-{classes[0]}.log", "w+") as log, subprocess.Popen(
            words, env=os.environ | nodes.doors | settings, stdin=subprocess.PIPE,
            stdout=subprocess.PIPE, stderr=log, text=True) as tests:
        assert tests.stdin and tests.stdout
        watchdog = threading.Timer(PATIENCE, tests.kill)
        watchdog.start()
        try:
            for line in tests.stdout:
                if line.startswith("do "):
                    print(nodes.obey(*line.split()[1:]), file=tests.stdin, flush=True)
            status = tests.wait()
        finally:
            watchdog.cancel()
            tests.kill()
        log.seek(0)
        logged = log.read()
    _, found, trace = logged.partition("unexpected error on the client's I/O thread")
    with REPORTING:
        report(results, classes)
        check("JUnit exits with status 0", status == 0, logged[-3000:])
        check("the client's I/O thread logs no unexpected error", not found, trace[:3000])


def run_examples(folder: pathlib.Path, jar: pathlib.Path) -> None:
    for example, says in (("Hello", "hello with fencing token"), ("Examples", "leads 3 members")):
        good, out = run("java", *QUICK, "-cp", f"{jar}:{folder / 'classes'}", example, cwd=folder, COTERIE_DEVELOPMENT="1",
                        COTERIE_API=",".join(str(folder / node) for node in "abc"))
        check(f"the README's {example} runs", good and says in out, out)
        if TIMING:  # Nodes and clients rightly warn about a pause.
            check("it logs no warning", all("this is a development node" in line for line in out.splitlines() if "WARNING" in line), out)


def main() -> None:
    need_tools()
    chosen = [word for word in sys.argv[1:] if word != "--timing"]
    only_examples = chosen == ["--examples"]
    if not only_examples and not set(chosen) <= set(CLASSES):
        sys.exit("the test classes are " + ", ".join(CLASSES))
    for name in ("COTERIE_API", "COTERIE_TOKEN", "COTERIE_CA", "COTERIE_APP", "COTERIE_INSTANCE", "COTERIE_SESSIONS", "COTERIE_EXTERNAL_NODE"):
        os.environ.pop(name, None)
    with workspace("coterie-java-") as name, concurrent.futures.ThreadPoolExecutor() as beside:
        folder = pathlib.Path(name)
        os.environ.update(COTERIE_BIN=os.path.abspath(COTERIE), XDG_STATE_HOME=str(folder / "state"))
        (folder / "hosts").write_text("127.0.0.1 localhost\n127.0.0.2 two.test\n127.0.0.1 two.test\n")
        nodes = tested(folder)
        try:
            lint = None if chosen or TIMING else beside.submit(
                run, "checkstyle", "-c", SOURCE / "checkstyle.xml", SOURCE / "src", HERE / "java", EXAMPLES, JAVA_ARGS=" ".join(QUICK))
            for node in "abc":
                nodes.obey("start", node)
            jar = build(folder)
            nodes.wait(3)
            nodes.all_ready()
            slow = None if chosen else beside.submit(run_tests, nodes, jar, [one for one in SLOW if one in CLASSES])
            if lint:
                check_jar(jar)
                check_names()
                check("checkstyle finds nothing", *lint.result())
            if only_examples or not chosen:
                run_examples(folder, jar)
            if not only_examples:
                run_tests(nodes, jar, chosen or [one for one in CLASSES if one not in SLOW + LAST])
            if slow:
                slow.result()
                run_tests(nodes, jar, LAST)
        finally:
            nodes.end()
    finish()


main()
