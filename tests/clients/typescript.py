#!/usr/bin/env python3
"""The client for TypeScript: packed, installed, linted, its README's examples, and the tests in typescript/.

usage: COTERIE=path/to/coterie [NODE=another/node] typescript.py [--timing | --examples | --record-api]
NODE runs the examples and the tests; the tools run with the node on the PATH.
--timing runs only the cases that depend on real time, without packing or linting.
--examples only installs the package, and runs the README's examples.
--record-api rewrites typescript-released-api.txt from the last commit in tests/released/versions.txt. Run it after a release.
"""

import concurrent.futures
import graphlib
import json
import os
import pathlib
import re
import secrets
import shlex
import shutil
import signal
import subprocess
import sys
import tempfile
import threading

HERE = pathlib.Path(__file__).resolve().parent
sys.dont_write_bytecode = True
sys.path.insert(0, str(HERE.parent / "integration"))

from client_builds import NPM, PATIENCE, copy_with_dependencies, install_typescript, missing_node, quick_node, run, skip  # noqa: E402
from nodes import COTERIE, TIMING, check, cluster, finish, workspace  # noqa: E402
from ports import free_ports  # noqa: E402
from released import VERSION, export  # noqa: E402

SOURCE = HERE.parent.parent / "src/clients/typescript"
RELEASED_API = HERE / "typescript-released-api.txt"
NODE = os.environ.get("NODE", shutil.which("node") or "node")
# Only npm needs a machine's extra CAs. Parsing them can take three quarters of the start of Node.js.
NO_EXTRA_CAS = {"NODE_EXTRA_CA_CERTS": ""}
# A file may import only from its own directory and from those before it. The entry points are in ".".
LAYERS = ["common", "transport", "session", "services", "managed", "stores", "fixture", "."]
WITHOUT_SESSIONS = ["faults", "http", "mocked", "stopping"]
TOKEN = "cot_tests_" + secrets.token_hex(32)
printing = threading.Lock()


def say(what: str, good: bool, seen: object = "") -> bool:
    with printing:
        return check(what, good, seen)


def quicken_tools(folder: pathlib.Path) -> None:
    """By a `node` on the PATH, since NODE_OPTIONS takes few of V8's options."""
    folder.mkdir()
    (folder / "node").write_text(f'#!/bin/sh\nexec {shlex.join(quick_node())} "$@"\n')
    (folder / "node").chmod(0o755)
    os.environ["PATH"] = f"{folder}:{os.environ['PATH']}"


class served(cluster):
    """Its nodes have a port with TLS."""

    def __init__(self, top: pathlib.Path, folder: str, names: str, *options: str) -> None:
        (top / folder).mkdir()
        super().__init__(top / folder, names)
        self.top, self.options = top, options
        self.api = dict(zip(names, free_ports(len(names))))

    def environment(self, name: str) -> dict[str, str]:
        return os.environ | {"XDG_RUNTIME_DIR": str(self.folder / "run")}

    def begin(self, name: str) -> None:
        self.start(name, "--gate-delay", "0s", "--api", f"127.0.0.1:{self.api[name]}", "--api-certificate", str(self.top / "api.pem"),
                   "--api-certificate-key", str(self.top / "api.key"), *self.options)

    def form(self) -> bool:
        for name in self.api:
            self.begin(name)
        self.all_ready(self.api)
        self.must(next(iter(self.api)), "token", "add", "tests", "--role", "write", "--from", str(self.top / "token"))
        return self.wait(len(self.api))

    def described(self) -> dict[str, object]:
        nodes = {n: {"data": str(self.folder / n), "url": f"https://127.0.0.1:{p}"} for n, p in self.api.items()}
        return {"control": str(self.folder / "run/coterie"), **nodes}

    def obey(self, what: str, name: str, *words: str) -> str:
        if what == "run":
            return self.must(name, *words)
        if what == "start":
            self.begin(name)
        elif what == "SIGKILL":
            self.kill(name)
        else:
            self.signal(name, signal.Signals[what])
        return ""


def check_imports() -> None:
    """Imports of types count too."""
    root = SOURCE / "src"
    imports = {path: [(path.parent / f"{name}.ts").resolve() for name in re.findall(r'(?:from |import ?\(?)"(\.[^"]+)\.js"', path.read_text())]
               for path in root.rglob("*.ts")}
    layer = {path: LAYERS.index(str(path.parent.relative_to(root))) for path in imports}
    upward = [f"{path.name} imports {other.name}" for path, others in imports.items() for other in others if layer[other] > layer[path]]
    say("no file imports from a higher layer", not upward, upward)
    cycle = []
    try:
        graphlib.TopologicalSorter(imports).prepare()
    except graphlib.CycleError as error:
        cycle = [path.name for path in error.args[1]]
    say("the imports have no cycle", not cycle, cycle)


def install(build: pathlib.Path, user: pathlib.Path) -> bool:
    if not say("tsc makes the package", *run(build, "npm", "pack", "--ignore-scripts=false", *NPM)):
        return False
    if not say("it installs", *run(user, "npm", "install", "--offline", *NPM, *build.glob("*.tgz"))):
        return False
    installed = sorted(p.name for p in (user / "node_modules").glob("[!.]*"))
    files = sorted(p.name for p in (user / "node_modules/coterie").iterdir())
    say("without dependencies, and with its page and its licence",
        (installed, files) == (["coterie"], ["LICENSE", "README.md", "dist", "package.json"]), (installed, files))
    for tool in ("@types", "typescript"):
        (user / "node_modules" / tool).symlink_to(build / "node_modules" / tool)
    return True


def examples(build: pathlib.Path, user: pathlib.Path) -> None:
    page = (user / "node_modules/coterie/README.md").read_text()
    found = re.findall(r"^```ts\n(.*?)^```\n\n```text\n(.*?)^```$", page, re.M | re.S)
    say("each example of the README says what it prints", len(found) == page.count("```ts") > 0, len(found))
    for number, (code, _) in enumerate(found, 1):
        (user / f"example{number}.mts").write_text(code)
    options = re.findall(r"^npx tsc (.*) hello.mts$", page, re.M)[0].split()
    if not say("they compile", *run(user, "nice", build / "node_modules/.bin/tsc", *options, "--skipDefaultLibCheck", *user.glob("*.mts"))):
        return
    for number, (_, printed) in enumerate(found, 1):
        good, seen = run(user, NODE, f"example{number}.mjs", COTERIE_DEVELOPMENT="1", XDG_STATE_HOME=str(user), XDG_RUNTIME_DIR=str(user))
        say(f"example {number} prints that", good and re.sub(r"(?m)^coterie: warn: .*\n", "", seen) == printed, seen)


def check_restricted_runtimes(user: pathlib.Path, data: pathlib.Path) -> None:
    """WebAssembly, which the `fetch` of Node.js needs, is unavailable in both."""
    script = """require("coterie").connect().then(async (cluster) => {
      await cluster.values.put("restricted", "works");
      console.log((await cluster.values.get("restricted")).text);
      await cluster.close();
    })"""
    for title, command in ("with --jitless", [NODE, "--jitless"]), ("with ulimit -v", ["sh", "-c", 'ulimit -v 4000000; exec "$@"', "sh", NODE]):
        good, seen = run(user, *command, "-e", script, COTERIE_API=str(data))
        say(f"the client works {title}", good and seen.endswith("works\n"), seen)


def suite(user: pathlib.Path, name: str, world: dict[str, object], nodes: served | None = None, sessions: bool = True) -> None:
    """Runs a file under node:test, and reports each case. Among its TAP output, the file prints a line of JSON for each order to a node."""
    sessions = sessions and name not in WITHOUT_SESSIONS
    title = name if sessions else f"{name} without sessions"
    output = ""
    with tempfile.TemporaryFile("w+") as errors, subprocess.Popen(
            [NODE, "--test-reporter=tap", f"tests/{name}.js", json.dumps(world)], cwd=user, stdin=subprocess.PIPE, stdout=subprocess.PIPE,
            stderr=errors, env=os.environ | NO_EXTRA_CAS | {"COTERIE_SESSIONS": str(sessions).lower()}, text=True) as process:
        assert process.stdin and process.stdout
        watchdog = threading.Timer(PATIENCE, process.kill)
        watchdog.start()
        try:
            for line in process.stdout:
                if nodes and line.startswith('{"order"'):
                    print(json.dumps(nodes.obey(*json.loads(line)["order"])), file=process.stdin, flush=True)
                else:
                    output += line
            status = process.wait()
        finally:
            watchdog.cancel()
            process.kill()
        errors.seek(0)
        warnings = errors.read() + "".join(re.findall(r"^# (?:Warning|Error).*\n", output, re.M))
    results = re.findall(r"^(ok|not ok) \d+ - (.*)\n((?: .*\n)*)", output, re.M)
    for verdict, case, details in results:
        say(f"{title}: {case}", verdict == "ok", details)
    say(f"{title}: the process runs its cases and exits, without a warning", bool(results) and status == 0 and not warnings, (status, warnings))


def prepare(build: pathlib.Path) -> None:
    """Copies the sources and the tests, and installs the tools beside them."""
    copy_with_dependencies(SOURCE, build)
    shutil.copytree(HERE / "typescript", build / "tests")


def record_api(build: pathlib.Path) -> None:
    """Describes the declarations of the latest release."""
    prepare(build)
    (build / "tests/package.json").write_text('{"type": "module"}\n')
    export(build / "released", "src/clients/typescript")
    package = "released/src/clients/typescript"
    subprocess.run(["node_modules/.bin/tsc", "--project", package, "--emitDeclarationOnly", "--noCheck"], cwd=build, check=True)
    described = subprocess.check_output(["node", "tests/declarations.js", package], cwd=build, text=True)
    RELEASED_API.write_text(f"# The API of the TypeScript client {VERSION}. `typescript.py --record-api` writes this file.\n{described}")


def test(top: pathlib.Path, one: served, plain: served, three: served) -> None:
    build, user = top / "build", top / "user"
    shutil.copytree(HERE / "typescript", user / "tests")
    (user / "package.json").write_text('{"private": true, "type": "module"}\n')
    (top / "token").touch(0o600)
    (top / "token").write_text(TOKEN + "\n")
    subprocess.run(["openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-subj", "/CN=tests",
                    "-addext", "subjectAltName=IP:127.0.0.1", "-keyout", "api.key", "-out", "api.pem"], cwd=top, check=True)
    world = {"token": TOKEN, "caFile": str(top / "api.pem"), "one": one.described(), "three": three.described(),
             "releasedApi": str(RELEASED_API), "timing": TIMING}
    if TIMING:
        install_typescript(top, user / "node_modules/coterie")
        one.form()
        for path in sorted(user.glob("tests/*.js")):
            if "await timingTest(" in path.read_text():
                suite(user, path.stem, world, one)
        return
    prepare(build)
    if "--examples" in sys.argv[1:]:
        if install(build, user):
            examples(build, user)
        return

    def without_sessions() -> None:
        for name in ("services", "codecs", "stopping"):
            suite(user, name, world | {"one": plain.described()}, plain, sessions=False)

    def with_mocks() -> None:
        suite(user, "mocked", world)
        suite(user, "http", world)
        suite(user, "protocol", world)
        suite(user, "costs", world)
        suite(user, "realms", world)
        suite(user, "released-api", world)
        suite(user, "cli-options", world)
        suite(user, "options", world)

    with concurrent.futures.ThreadPoolExecutor(6) as pool:
        tasks = [pool.submit(lambda: say("eslint", *run(build, "npm", "run", "lint", *NPM)))]
        formed = pool.submit(lambda: one.form() and plain.form() and three.form())
        if install(build, user) and formed.result():
            suite(user, "finding", world, one)  # It needs all three nodes, which "faults" then interrupts.
            tasks += [pool.submit(with_mocks), pool.submit(without_sessions), pool.submit(suite, user, "faults", world, three),
                      pool.submit(suite, user, "services", world, one), pool.submit(suite, user, "autonomy", world)]
            examples(build, user)
            check_restricted_runtimes(user, one.folder / "s")
            for name in ("batching", "sharing", "managed", "failures", "instances", "ending", "names", "arguments", "codecs", "external"):
                suite(user, name, world, one)
        for task in tasks:
            task.result()


def main() -> None:
    if why := missing_node(NODE):
        skip(why)
    if not shutil.which("openssl"):
        skip("openssl is missing")
    for name in ("COTERIE_API", "COTERIE_TOKEN", "COTERIE_CA", "COTERIE_APP", "COTERIE_INSTANCE", "COTERIE_SESSIONS", "FORCE_COLOR"):
        os.environ.pop(name, None)
    os.environ["COTERIE_BIN"] = os.path.abspath(COTERIE)
    if not TIMING:
        check_imports()
    with workspace() as name:
        top = pathlib.Path(name).resolve()
        os.environ["TMPDIR"] = str(top)
        quicken_tools(top / "bin")
        if "--record-api" in sys.argv[1:]:
            record_api(top / "build")
            finish()
        # No load makes the single node lose a lease. Tests with the three expect that it may happen.
        one = served(top, "one", "s", "--bootstrap", "single", "--session-ttl", "120s")
        plain = served(top, "plain", "s", "--bootstrap", "single", "--session-ttl", "120s")
        three = served(top, "three", "abc", "--session-ttl", "3s")
        try:
            test(top, one, plain, three)
        finally:
            one.end()
            plain.end()
            three.end()
    finish()


if __name__ == "__main__":
    main()
