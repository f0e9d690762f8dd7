#!/usr/bin/env python3
"""Tests the Java client's Spring and Caffeine modules, its JUnit extension, its released API and the examples of its how-to page.

usage: COTERIE=path/to/coterie java.py [--long]
--long builds and checks all jars, runs the cases against them, and adds the slow cases and Maven Shade.
"""

import os
import pathlib
import re
import shutil
import signal
import subprocess
import sys
import tempfile
import zipfile
from xml.etree import ElementTree

ROOT = pathlib.Path(__file__).resolve().parents[2]
sys.dont_write_bytecode = True
sys.path.insert(0, str(ROOT / "tests/integration"))

from nodes import COTERIE, check, eventually, finish, same, skip, workspace  # noqa: E402
from ports import free_ports  # noqa: E402
from program_packages import wrap  # noqa: E402

SOURCE = ROOT / "src/clients/java"
MODULES = {"client": SOURCE, "caffeine": SOURCE / "caffeine", "spring": SOURCE / "spring", "testing": SOURCE / "testing"}
VERSION = re.findall(r"Bundle-Version: (\S+)", (SOURCE / "MANIFEST.MF").read_text())[0]
CASES = ROOT / "tests/frameworks/java_cases"
PAGE = ROOT / "docs/how-to/java-applications.md"
LIBRARIES = [pathlib.Path(f"/usr/share/java/{name}.jar") for name in (
    "caffeine", "spring3-core", "spring3-beans", "spring3-aop", "spring3-context", "spring3-expression", "commons-logging",
    "junit-jupiter-api", "junit-jupiter-engine", "junit-platform-launcher")]
QUICK = ["-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-XX:-UsePerfData"]
LONG = "--long" in sys.argv[1:]
MAVEN_REPOSITORY = pathlib.Path("/usr/share/maven-repo")
SHADE_POM = """<project><modelVersion>4.0.0</modelVersion>
<groupId>test</groupId><artifactId>shaded</artifactId><version>1</version><packaging>pom</packaging>
<dependencies>{dependencies}</dependencies>
<build><plugins><plugin><artifactId>maven-shade-plugin</artifactId><version>{version}</version><configuration>
  <outputFile>shaded.jar</outputFile>
  <relocations><relocation><pattern>coterie</pattern><shadedPattern>vendor.moved</shadedPattern></relocation></relocations>
</configuration></plugin></plugins></build></project>"""


def run(*words: object, **environment: str) -> tuple[bool, str]:
    done = subprocess.run(list(map(str, words)), env=os.environ | environment, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE,
                          stderr=subprocess.STDOUT, text=True, errors="replace", timeout=900)
    return done.returncode == 0, done.stdout


def require(what: str, good: bool, output: str) -> None:
    if not check(what, good, output):
        finish()


def skip_without_tools() -> None:
    missing = [tool for tool in ("java", "javac", "checkstyle", "flake8") if not shutil.which(tool)] + [jar.name for jar in LIBRARIES if not jar.exists()]
    if missing or not run("javac", "--release", "17", "-version")[0]:
        print("not installed: " + ", ".join(missing or ["javac 17"]))
        sys.exit(77)


def build_jars(folder: pathlib.Path) -> list[pathlib.Path]:
    good, output = run(SOURCE / "build.sh", "--all", folder)
    require("build.sh builds all jars", good, output)
    same("it prints its files and no warnings", sorted(output.splitlines()), sorted(map(str, folder.iterdir())))
    for name, example in (("client", "Coterie"), ("caffeine", "caffeine/CoherentCache"),
                          ("spring", "spring/CoterieCache"), ("testing", "testing/LocalCluster")):
        base = f"coterie-{name}-{VERSION}"
        same(f"{base}.pom is the module's POM", (folder / f"{base}.pom").read_text(), (MODULES[name] / "pom.xml").read_text())
        for suffix, extension in (("", "class"), ("-sources", "java"), ("-javadoc", "html")):
            with zipfile.ZipFile(folder / f"{base}{suffix}.jar") as jar:
                check(f"{base}{suffix}.jar has its contents and the license", {f"coterie/{example}.{extension}", "META-INF/LICENSE"} <= set(jar.namelist()))
    return [folder / f"coterie-{name}-{VERSION}.jar" for name in MODULES]


def compile_cases(folder: pathlib.Path) -> str:
    """Returns the class path. Without --long, one compilation includes the modules' sources, which is several times faster."""
    for code in re.findall(r"```java\n(.*?)```", PAGE.read_text(), re.S):
        (folder / (re.findall(r"class (\w+)", code)[0] + ".java")).write_text(code)
    jars = build_jars(folder / "all jars") if LONG else []
    sources = [] if LONG else [file for module in MODULES.values() for file in (module / "src").rglob("*.java")]
    path = os.pathsep.join(map(str, [folder / "classes", *jars, *LIBRARIES]))
    require("the cases and examples compile", *run(
        "javac", *("-J" + option for option in QUICK), "-encoding", "UTF-8", "-proc:none", "-Xlint:all,-try,-path,-classfile", "-Werror",
        "-cp", path, "-d", folder / "classes", *sources, *folder.glob("*.java"), *CASES.glob("*.java"), ROOT / "tests/clients/java/Waiting.java"))
    return path


def program_that_keeps_logs(folder: pathlib.Path) -> str:
    """LocalCluster deletes its directory even after a failure, so this script links each node's log into the folder."""
    script = folder / "coterie"
    script.write_text(f'#!/bin/sh\n[ "$1" != run ] || ln -L /proc/$$/fd/1 "{folder}/node-$$.log"\nexec "{os.path.abspath(COTERIE)}" "$@"\n')
    script.chmod(0o755)
    return str(script)


def run_cases(folder: pathlib.Path, path: str) -> None:
    # The fixture must ignore these settings, and must work with a temporary directory that is too long for a socket.
    settings = {f"COTERIE_{name}": str(folder / "ignored") for name in ("API", "NODE", "CA", "CONFIG")}
    settings |= {"COTERIE_APP": "ignored", "COTERIE_INSTANCE": "ignored", "COTERIE_TOKEN": "ignored", "COTERIE_SESSIONS": "", "COTERIE_EXTERNAL_NODE": ""}
    temporary = folder / ("long" * 30)
    temporary.mkdir()
    classes = sorted(file.stem for directory in (CASES, folder) for file in directory.glob("*Test.java"))
    good, output = run("java", *QUICK, f"-Djava.io.tmpdir={temporary}", f"-Dlong={LONG}",
                       "-cp", path, "Runner", *classes, COTERIE_BIN=program_that_keeps_logs(folder), TMPDIR=str(temporary),
                       API_PORT=str(free_ports(1)[0]), RELEASED_API=str(ROOT / "tests/clients/java-released-api.txt"), **settings)
    (folder / "junit.log").write_text(output)
    for status, name, details in re.findall(r"^(SUCCESSFUL|FAILED|ABORTED)\t(.*?)\t(.*)", output, re.M):
        check(name, status == "SUCCESSFUL", details)
    check("every class runs, and the JVM exits", good and all(f"\t{name}" in output for name in classes), output[-3000:])


def install_jars(folder: pathlib.Path) -> pathlib.Path:
    """Returns a project that has the guide's worker, the client's jar and the program's jar."""
    project = folder / "project"
    (project / "src/main/java").mkdir(parents=True)
    shutil.copy(folder / "Mailer.java", project / "src/main/java")
    wrap("java", project, VERSION)
    client = project / f"coterie-client-{VERSION}.jar"
    if LONG:
        shutil.copy(folder / "all jars" / client.name, client)
    else:
        os.rename(shutil.make_archive(str(client), "zip", folder / "classes", "coterie"), client)
    return project


def check_worker(what: str, project: pathlib.Path, worker: str, add: str) -> None:
    """Runs the two commands with nothing but Java on the PATH, and only the variables that they set themselves."""
    home = pathlib.Path(tempfile.mkdtemp(dir=project.parent))
    (home / "java").symlink_to(shutil.which("java") or "java")
    environment = {"PATH": str(home), "HOME": str(home), "XDG_RUNTIME_DIR": str(home), "JDK_JAVA_OPTIONS": " ".join(QUICK)}
    log, command = home / "log", f"exec /usr/bin/env {worker}"
    with log.open("w") as output, subprocess.Popen(command, shell=True, cwd=project, env=environment, stdout=output, stderr=output) as process:
        def prints(text: str) -> bool:
            return text in eventually(log.read_text, lambda logged: text in logged or process.poll() is not None)

        try:
            if prints("this is a development node"):
                subprocess.run(add, shell=True, cwd=project, env=environment, stdout=output, stderr=output, timeout=120, check=True)
            check(what, prints("sent to ann@example.com"), log.read_text()[-3000:])
        finally:
            process.send_signal(signal.SIGTERM)
    # The node holds this lock until it has exited.
    for lock in home.glob(".local/state/coterie/*/run/node.lock"):
        subprocess.run(["flock", lock, "true"], timeout=120, check=True)


def guide_commands() -> list[str]:
    """Returns the worker's command, after the variable that the guide exports, and the producer's command."""
    block = re.findall(r"```sh\nexport (.*\n.*Mailer.java\n.*)\n```", PAGE.read_text())[0]
    variable, worker, add = block.replace("x86_64", os.uname().machine).splitlines()
    return [f"{variable} {worker}", add]


def shade(project: pathlib.Path, jars: list[pathlib.Path]) -> pathlib.Path:
    """Merges the jars with Maven Shade, and relocates the package coterie."""
    folder = pathlib.Path(tempfile.mkdtemp(dir=project))
    repository = folder / "repository"
    subprocess.run(["cp", "-rs", MAVEN_REPOSITORY, repository], check=True)
    dependencies = ""
    for index, jar in enumerate(jars):
        (repository / f"test/j{index}/1").mkdir(parents=True)
        shutil.copy(jar, repository / f"test/j{index}/1/j{index}-1.jar")
        dependencies += f"<dependency><groupId>test</groupId><artifactId>j{index}</artifactId><version>1</version></dependency>"
    version = min(repository.glob("org/apache/maven/plugins/maven-shade-plugin/*")).name
    (folder / "pom.xml").write_text(SHADE_POM.format(dependencies=dependencies, version=version))
    require("Maven Shade relocates the jars", *run("mvn", "--offline", "--quiet", f"-Dmaven.repo.local={repository}", "--file", folder,
                                                   f"org.apache.maven.plugins:maven-shade-plugin:{version}:shade"))
    return folder / "shaded.jar"


def check_shaded(project: pathlib.Path) -> None:
    if not shutil.which("mvn") or not (MAVEN_REPOSITORY / "org/apache/maven/plugins/maven-shade-plugin").exists():
        skip("relocated jars", "it needs the Debian packages maven and libmaven-shade-plugin-java")
        return
    with zipfile.ZipFile(project / "mailer.jar", "w") as mailer:
        mailer.write(project.parent / "classes/Mailer.class", "Mailer.class")
    jars = [project / "mailer.jar", *(project.parent / f"all jars/coterie-{name}-{VERSION}.jar" for name in MODULES)]
    program = next(project.glob(f"coterie-bin-*-{VERSION}.jar"))
    whole = shade(project, [*jars, program])
    with zipfile.ZipFile(whole) as jar:
        classes = [name.removesuffix(".class") for name in jar.namelist() if name.endswith(".class")]
    same("the only string that it changes is a class name",
         re.findall(r"= String .*// (.*vendor.moved.*)", run("javap", "-v", "-cp", whole, *classes)[1]), ["vendor.moved.bin.Program"])
    java, add = "COTERIE_DEVELOPMENT=1 java", guide_commands()[1]
    check_worker("the relocated worker runs", project, f"{java} -cp {whole} Mailer", add)
    check_worker("it also finds a program that is not relocated", project, f"{java} -cp {shade(project, jars)}:{program} Mailer", add)


def main() -> None:
    skip_without_tools()
    for name, module in MODULES.items():
        pom = ElementTree.parse(module / "pom.xml")
        same(f"the POM of {name} has the jar's coordinates", (pom.findtext("{*}artifactId"), pom.findtext("{*}version")), (f"coterie-{name}", VERSION))
    check("flake8 accepts this runner", *run("flake8", "--isolated", "--max-line-length=160", __file__))
    check("Checkstyle accepts the modules and cases", *run(
        "checkstyle", "-c", SOURCE / "checkstyle.xml", *(SOURCE / name / "src" for name in MODULES if name != "client"), CASES,
        ROOT / "tools/packaging/bin/java",
        JAVA_ARGS=" ".join(QUICK)))
    with workspace("coterie-java-") as name:
        folder = pathlib.Path(name)
        run_cases(folder, compile_cases(folder))
        project = install_jars(folder)
        check_worker("the guide's first commands need only the jars", project, *guide_commands())
        if LONG:
            check_shaded(project)
    finish()


if __name__ == "__main__":
    main()
