#!/usr/bin/env python3
"""Tests the npm package: its module formats, the Keyv and Express stores, the test fixture, tracing and the how-to pages.

usage: COTERIE=path/to/coterie [NODE=another/node] typescript.py [--long]
NODE runs the cases. --long uses the result of `npm pack`, and adds the slow cases, the how-to pages, the type declarations, esbuild, Jest and Bun.
"""

import os
import pathlib
import platform
import re
import shutil
import sys

ROOT = pathlib.Path(__file__).resolve().parents[2]
sys.dont_write_bytecode = True
sys.path[:0] = [str(ROOT / "tests"), str(ROOT / "tests/integration")]
sys.path.append(str(ROOT / "tests/clients"))

from client_builds import NPM, copy_with_dependencies, install_typescript, missing_node, require, run, skip as skip_all, typescript_build  # noqa: E402
from clients.typescript import NO_EXTRA_CAS, NODE, SOURCE, quicken_tools  # noqa: E402
from nodes import COTERIE, check, finish, skip, workspace  # noqa: E402

CASES = ROOT / "tests/frameworks/typescript_cases"
PAGES = [ROOT / "docs/how-to" / name for name in ("nodejs-applications.md", "moving-from-bullmq.md")]
BUN = "@oven/bun-linux-" + ("aarch64" if platform.machine() == "aarch64" else "x64")
TOOLS = ["esbuild@0.28.2", "jest@30.5.2", f"{BUN}@1.5.0", "typescript@7.1.2"]
LONG = "--long" in sys.argv[1:]


def install(top: pathlib.Path, app: pathlib.Path) -> None:
    copy_with_dependencies(CASES, app)
    package = app / "node_modules/coterie"
    if LONG:
        build = top / "build"
        copy_with_dependencies(SOURCE, build)
        require("npm builds the package", *run(build, "npm", "pack", "--ignore-scripts=false", *NPM))
        shutil.unpack_archive(next(build.glob("*.tgz")), build)
        (build / "package").rename(package)
    else:  # tests/clients/typescript.py type-checks, lints and packs the same sources.
        install_typescript(top, package)
    shutil.copy(ROOT / "docs/examples/opentelemetry.mjs", app)
    shutil.copy(ROOT / "tests/clients/typescript/waiting.js", app)
    for page in PAGES:
        for name, code in re.findall(r"\bas\s`([\w.]+)`:\n\n```js\n(.*?)^```", page.read_text(), re.M | re.S):
            (app / name).write_text(code)


def check_types(build: pathlib.Path, tools: pathlib.Path, app: pathlib.Path) -> None:
    """Applications use the latest TypeScript, which is in `tools`. Only the older one in `build` still has the resolution `node10`."""
    (app / "node_modules/@types").symlink_to(build / "node_modules/@types")
    shutil.copy(app / "types.ts", app / "required.cts")
    options = ["--noEmit", "--strict", "--skipLibCheck", "--target", "es2022", "--lib", "es2022", "--types", "node"]
    tsc = [tools / "node_modules/.bin/tsc", *options]
    check("the types work with import and require", *run(app, *tsc, "--module", "nodenext", "types.ts", "required.cts"))
    for module in ("commonjs", "preserve"):
        check(f"the types work with --module {module}", *run(app, *tsc, "--module", module, "types.ts"))
    node10 = ["--module", "commonjs", "--moduleResolution", "node10", "--ignoreDeprecations", "6.0"]
    check("the types work with --moduleResolution node10", *run(app, build / "node_modules/.bin/tsc", *options, *node10, "types.ts"))


def run_cases(app: pathlib.Path, name: str) -> None:
    good, output = run(app, NODE, "--test-reporter=tap", name, COTERIE_BIN=os.path.abspath(COTERIE), LONG="1" if LONG else "", **NO_EXTRA_CAS)
    results = re.findall(r"^(ok|not ok) \d+ - (.*?)(?: # SKIP (.*))?\n((?: .*\n)*)", output, re.M)
    for verdict, title, skip_reason, details in results:
        if skip_reason:
            skip(f"{name}: {title}", skip_reason)
        else:
            check(f"{name}: {title}", verdict == "ok", details)
    check(f"{name} runs its cases and exits", good and bool(results), output[-1000:])


def main() -> None:
    if why := missing_node(NODE):
        skip_all(why)
    with workspace() as name:
        top = pathlib.Path(name).resolve()
        quicken_tools(top / "bin")
        build, app = typescript_build(top), top / "app"
        install(top, app)
        check("ESLint accepts the cases and examples",
              *run(app, build / "node_modules/.bin/eslint", "--max-warnings", "0", "--config", build / "eslint.config.mjs", "."))
        for cases in ("package.js", "fixture.js", "program.js", "keyv.js", "express.js", "tracing.js", "porting.js"):
            run_cases(app, cases)
        if LONG:
            run_cases(app, "examples.js")
            run_cases(app, "mail.test.mjs")
            tools = top / "tools"
            require("npm installs esbuild, Jest, Bun and TypeScript", *run(top, "npm", "install", "--prefix", tools, "--ignore-scripts", *TOOLS, *NPM))
            check_types(build, tools, app)
            os.environ["PATH"] = os.pathsep.join([f"{tools}/node_modules/.bin", f"{tools}/node_modules/{BUN}/bin", os.environ["PATH"]])
            run_cases(app, "toolchains.js")
            run_cases(app, "bun.js")
    finish()


if __name__ == "__main__":
    main()
