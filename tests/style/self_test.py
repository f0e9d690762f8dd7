#!/usr/bin/env python3
"""The checks are checked: each planted fault is found where it is, and a clean tree has no finding.

usage: self_test.py REPOSITORY
"""

import contextlib
import functools
import io
import pathlib
import runpy
import subprocess
import sys
import tempfile

HEAD = "// A file.\n"
HEADER = HEAD + "#pragma once\n"
HOSTS = HEADER + "#include <stop_token>\n#include <string>\nnamespace coterie {\nstruct node {};\nstruct job_params {};\n}  // namespace coterie\n"
REQUESTS = HEADER + """struct pong {};  // A response needs no route.
struct ping {
  using response_type = pong;  // admitted::normally, "a reason"
};
struct halt {
  using response_type = pong;
  static constexpr operation traits() { return {admitted::normally, "a reason"}; }
};
"""
PAGE, TIES = "docs/services/a.md", "tests/guarantees.txt"
FAILURES = "docs/services/failure-modes.md"
GUARANTEES = {
    PAGE: """# A

## Guarantees

- **One holder,** if clocks
  behave.

| Service | Guarantee |
|---|---|
| [Keys](a.md) | They last. |

Writes are
synced.

### On time

Runs start.

- They are not late.

## Limits

This is no guarantee.
""",
    FAILURES: "# Failures\n\nAn introduction.\n\n## A crash\n\n| locks | They expire. |\n\n## A partition\n\n| locks | They are lost. |\n",
    TIES: """# A comment.
docs/services/a.md: One holder
  tests/unit/api/a_test.cpp: one holder
  tests/contract/a.cpp: one holder
docs/services/a.md: Keys
  tests/integration/a.py: keys last
  tests/conformance/scenarios/a.py: keys
docs/services/a.md: Writes
  tests/sim/a.cpp: {} is not synced
docs/services/a.md: On time
  tests/conformance/protocol/a.py: on_time
  tests/clients/python_cases/test_a.py: test_on_time
docs/services/failure-modes.md: locks | They expire
  tests/chaos/a.py: locks end
docs/services/failure-modes.md: locks | They are lost
  tests/chaos/a.py: locks end
""",
    "tests/unit/api/a_test.cpp": HEAD + 'TEST_CASE("one holder", "[locks]") {}\n',
    "tests/unit/api/meson.build": "sources = files('a_test.cpp')\n",
    "tests/contract/a.cpp": HEAD + 'TEST_CASE_METHOD(host, "one holder") {}\n',
    "tests/contract/meson.build": "cases = ['a']\n",
    "tests/sim/a.cpp": HEAD + 'void f() { fail("{} is not synced"); }\n',
    "tests/sim/meson.build": "world_sources = files('a.cpp')\n",
    "tests/integration/a.py": 'check("keys last", True)\n',
    "tests/integration/meson.build": "scripts = ['a.py']\n",
    "tests/chaos/a.py": 'check("locks end", True)\n',
    "tests/chaos/meson.build": "test('a', files('a.py'), suite: 'chaos')\n",
    "tests/conformance/scenarios/a.py": '@scenario("A", "B")\ndef keys(bed):\n    pass\n',
    "tests/conformance/protocol/a.py": '@rule("A", "B", {\n    "case": 1})\ndef on_time(node):\n    pass\n',
    "tests/clients/python_cases/test_a.py": "def test_on_time():\n    pass\n",
}


def changed(file, old, new):
    return {**GUARANTEES, file: GUARANTEES[file].replace(old, new)}


# what is planted: file -> text, and what must be said of it, beginning with its place
PLANTED = [
    ({"src/raft/a.cpp": HEAD + '#include "swim/b.hpp"\n'}, "src/raft/a.cpp:2: raft includes swim/b.hpp"),
    ({"src/machine/a.hpp": HEAD + '#include "raft/b.hpp"\n'}, "src/machine/a.hpp:2: machine includes raft/b.hpp"),
    ({"src/base/a.hpp": HEAD + '#include "calendar/b.hpp"\n'}, "src/base/a.hpp:2: base includes calendar/b.hpp"),
    ({"src/net/a.cpp": HEAD + '#include "kernel/b.hpp"\n'}, "src/net/a.cpp:2: net includes kernel/b.hpp"),
    ({"src/runtime/a.cpp": HEAD + '#include "api/b.hpp"\n'}, "src/runtime/a.cpp:2: runtime includes api/b.hpp"),
    ({"src/kernel/log/a.cpp": HEAD + '#include "kernel/leader/b.hpp"\n'}, "src/kernel/log/a.cpp:2: kernel/log includes kernel/leader/b.hpp"),
    ({"src/kernel/a.hpp": HEADER + '#include "kernel/log/b.hpp"\n'}, "src/kernel/a.hpp:3: kernel includes kernel/log/b.hpp"),
    ({"src/kernel/a.cpp": HEAD + "#include <asio.hpp>\n"}, "src/kernel/a.cpp:2: kernel includes asio.hpp: Asio stays in"),
    ({"src/kernel/a.cpp": HEAD + "#include <asio/ip/tcp.hpp>\n"}, "src/kernel/a.cpp:2: kernel includes asio/ip/tcp.hpp"),
    ({"src/machine/a.cpp": HEAD + "#include <rocksdb/db.h>\n"}, "src/machine/a.cpp:2: machine includes rocksdb/db.h: RocksDB"),
    ({"src/runtime/a.cpp": HEAD + "#include <rocksdb/db.h>\n"}, "src/runtime/a.cpp:2: runtime includes rocksdb/db.h"),
    ({"src/raft/a.cpp": HEAD + "#include <capnp/message.h>\n"}, "src/raft/a.cpp:2: raft includes capnp/message.h"),
    ({"src/kernel/a.cpp": HEAD + '#include "x.capnp.h"\n'}, "src/kernel/a.cpp:2: kernel includes x.capnp.h"),
    ({"src/swim/a.cpp": HEAD + "#include <thread>\n"}, "src/swim/a.cpp:2: swim includes <thread>"),
    ({"src/calendar/a.cpp": HEAD + "#include <mutex>\n"}, "src/calendar/a.cpp:2: calendar includes <mutex>"),
    ({"src/raft/a.hpp": HEAD + "#include <unordered_map>\n"}, "src/raft/a.hpp:2: raft includes <unordered_map>"),
    ({"src/raft/a.hpp": HEAD + "#include <random>\n"}, "src/raft/a.hpp:2: raft includes <random>"),
    ({"src/raft/a.cpp": HEAD + "#include <unistd.h>\n"}, "src/raft/a.cpp:2: raft includes <unistd.h>"),
    ({"src/raft/a.cpp": HEAD + "#include <boost/any.hpp>\n"}, "src/raft/a.cpp:2: raft includes <boost/any.hpp>: unknown"),
    ({"src/base/a.hpp": HEAD + "#include <mutex>\n"}, "src/base/a.hpp:2: base includes <mutex> in a header"),
    ({"src/raft/a.cpp": HEAD + "void f() { std::shuffle(a, b, c); }\n"}, "src/raft/a.cpp:2: raft has std::shuffle"),
    ({"src/kernel/a.cpp": HEAD + "auto t = std::chrono::steady_clock::now();\n"}, "src/kernel/a.cpp:2: kernel has steady_clock"),
    ({"src/kernel/a.cpp": HEAD + "\nvoid f() { throw 1; }\n"}, "src/kernel/a.cpp:3: kernel has throw"),
    ({"src/kernel/log/a.cpp": HEAD + '#include "services/kv/types.hpp"\n'}, "src/kernel/log/a.cpp:2: kernel includes services/kv/types.hpp"),
    ({"src/machine/a.cpp": HEAD + '#include "services/kv/types.hpp"\n'}, "src/machine/a.cpp:2: machine includes services/kv/types.hpp"),
    ({"src/services/kv/a.cpp": HEAD + '#include "services/jobs/types.hpp"\n'}, "src/services/kv/a.cpp:2: services/kv includes services/jobs"),
    ({"src/services/kv/a.cpp": HEAD + '#include "node/services.hpp"\n'}, "src/services/kv/a.cpp:2: services includes node/services.hpp"),
    ({"src/services/kv/a.cpp": HEAD + '#include "kv.codec.h"\n'}, "src/services/kv/a.cpp:2: services includes kv.codec.h"),
    ({"src/gateway/a.cpp": HEAD + '#include "services/kv/kv.hpp"\n'}, "src/gateway/a.cpp:2: gateway includes services/kv/kv.hpp"),
    ({"include/coterie/coterie.hpp": HOSTS, "include/coterie/a.hpp": HEADER}, "include/coterie/a.hpp:1: coterie.hpp does not include it"),
    ({"include/coterie/coterie.hpp": HOSTS, "include/coterie/b.hpp": HEADER}, "include/coterie/b.hpp:1: it is not installed"),
    ({"src/raft/a.cpp": HEAD + '#include "b.hpp"\n'}, 'src/raft/a.cpp:2: raft includes "b.hpp": write it relative to src'),
    ({"src/raft/a.cpp": HEAD + '#include "coterie/coterie.hpp"\n'}, "src/raft/a.cpp:2: raft includes coterie/coterie.hpp"),
    ({"src/raft/meson.build": "sources = files()\nuses = [base_dep, swim_dep]\n"}, "src/raft/meson.build:2: raft uses swim_dep"),
    ({"src/attic/a.cpp": HEAD}, "src/attic:1: unknown layer"),
    ({"include/coterie/a.hpp": HEAD + "#include <fmt/format.h>\n"}, "include/coterie/a.hpp:2: a public header includes fmt/"),
    ({"include/coterie/a.hpp": HEAD + '#include "base/ids.hpp"\n'}, "include/coterie/a.hpp:2: a public header includes base/"),
    ({"tools/coterie/a.cpp": HEAD + '#include "raft/core.hpp"\n'}, "tools/coterie/a.cpp:2: tools/coterie includes raft/core.hpp"),
    ({"docs/examples/a.cpp": HEAD + '#include "base/ids.hpp"\n'}, "docs/examples/a.cpp:2: an example includes base/ids.hpp"),
    ({"src/raft/a.cpp": HEAD + 'void f() { stats_.add("odd"); }\n'}, "src/raft/a.cpp:2: counts 'odd': name it in"),
    ({"src/kernel/a.cpp": HEAD + 'void f() { events_.say("odd.news", {}); }\n'}, "src/kernel/a.cpp:2: tells of 'odd.news': describe it in"),
    ({"src/wire/a_requests.hpp": REQUESTS, "src/gateway/a.cpp": HEAD + "wire::ping_all a;  // wire::ping\n"},
     "src/wire/a_requests.hpp:4: ping has no HTTP route"),
    ({"src/wire/a_requests.hpp": REQUESTS, "src/gateway/a.cpp": HEAD + "wire::ping a;\nwire::halt b;\n"},
     "src/wire/a_requests.hpp:7: halt gives a reason for having no route, but"),
    ({"src/raft/a.cpp": HEAD + "task f() { co_return; }\n"}, "src/raft/a.cpp:2: raft has co_return"),
    ({"src/raft/a.cpp": HEAD + "// T" + "ODO: later\n"}, "src/raft/a.cpp:2: 'T" + "ODO': an open end"),
    ({"src/raft/a.cpp": HEAD + "// As gone" + ".md 1 says.\n"}, "src/raft/a.cpp:2: cites gone.md, which is not there"),
    ({"docs/a.md": "[there](gone" + ".md)\n"}, "docs/a.md:1: leads to gone.md, which is not there"),
    ({"docs/a.md": "# Here\n\n[there](#gone)\n"}, "docs/a.md:3: leads to #gone"),
    ({"src/raft/a.cpp": "int x;\n"}, "src/raft/a.cpp:1: no comment at its head"),
    ({"src/raft/a.hpp": HEAD + "int x;\n"}, "src/raft/a.hpp:1: no #pragma once"),
    ({"src/raft/CamelCase.cpp": HEAD}, "src/raft/CamelCase.cpp:1: its name is not in snake_case"),
    ({"tools/a.sh": "true \n"}, "tools/a.sh:1: white space at the line's end"),
    ({"docs/a.md": "word " * 21 + "\n"}, "docs/a.md:1: has 105 columns"),
    ({"include/coterie/a.hpp": HEADER + "\nstd::string f;  // text\n"}, "include/coterie/a.hpp:1: does not compile alone"),
    ({"tools/a.py": "import os\n"}, "tools/a.py:1: flake8: F401 'os' imported but unused"),
    ({"tools/a": "#!/usr/bin/env python3\n\n\ndef a(b):\n    return b\n"}, "tools/a:4: mypy: error: Function is missing a type annotation"),
    ({"tools/a/util.py": "A = 1\n", "tools/b/util.py": "B = 1\n"}, "tools:1: mypy aborted"),
    ({"README.md": "# A\n\n```cpp\nint f( {\n```\n"}, "README.md:3: does not compile"),
    ({"include/coterie/coterie.hpp": HOSTS, "docs/a.md": "```cpp\nint a = 1;\n```\n\n```cpp\n++a;\n++b;\n```\n"}, "docs/a.md:7: does not compile"),
    (changed(PAGE, "behave.\n", "behave.\n- **Fair.** Yes.\n"), PAGE + ":7: no test is tied to 'Fair. Yes.'"),
    (changed(PAGE, "last. |\n", "last. |\n| Jobs | They run. |\n"), PAGE + ":11: no test is tied to 'Jobs"),
    (changed(PAGE, "synced.\n", "synced.\n\nAlso this.\n"), PAGE + ":15: no test is tied to 'Also this.'"),
    (changed(PAGE, "Guarantees\n\n", "Guarantees\nAlso this.\n"), PAGE + ":4: no test is tied to 'Also this.'"),
    (changed(PAGE, "## Limits", "### Limits"), PAGE + ":21: no test is tied to 'Limits'"),
    (changed(PAGE, "## Limits", "## Edge cases"), PAGE + ":23: no test"),
    ({**GUARANTEES, "docs/reference/a.md": "## Edge cases\n\nOdd.\n"}, "docs/reference/a.md:3: no test"),
    (changed(PAGE, "behave.\n", "behave.\n" + "- More.\n" * 4), PAGE + ":19: has 8 guarantees"),
    (changed(FAILURES, "lost. |\n", "lost. |\n\n### Sub\n\nA.\n\nB.\n"), FAILURES + ":17: no test"),
    ({"README.md": "## Guarantees\n\nIt works.\n"}, "README.md:3: no test is tied to 'It works.'"),
    (changed(TIES, "  tests/sim/a.cpp: {} is not synced\n", ""), PAGE + ":12: no test is tied to 'Writes are'"),
    (changed(PAGE, "One holder", "One holdership"), TIES + ":2: 0 guarantees of a.md begin with 'One holder'"),
    (changed(PAGE, "## Guarantees", "## Promises"), TIES + ":2: 0 guarantees of a.md"),
    (changed(PAGE, "Writes are", "Keys are"), TIES + ":5: 2 guarantees of a.md begin with 'Keys'"),
    (changed(FAILURES, "lost. |\n", "lost. |\n| jobs | They stop. |\n"), FAILURES + ":12: no test is tied to 'jobs"),
    (changed(FAILURES, "crash\n", "crash\n\nNothing is lost.\n"), FAILURES + ":7: no test is tied to 'Nothing is lost.'"),
    (changed(TIES, "locks | They expire", "locks"), TIES + ":13: 2 guarantees of failure-modes.md begin with 'locks'"),
    (changed("tests/chaos/meson.build", "'chaos'", "'long'"), TIES + ":14: tests/chaos/a.py is not among the files"),
    (changed(TIES, "a.md: Keys", "a.md Keys"), TIES + ":5: cannot be read"),
    (changed(TIES, "sim/a.cpp", "sim/b.cpp"), TIES + ":9: tests/sim/b.cpp does not exist"),
    (changed(TIES, "sim/a.cpp", "guarantees.txt"), TIES + ":9: tests/guarantees.txt is in none of"),
    (changed("tests/unit/api/a_test.cpp", "one holder", "one holder or two"), TIES + ":3: tests/unit/api/a_test.cpp has no test"),
    (changed("tests/unit/api/a_test.cpp", "[locks]", "[locks][.slow]"), TIES + ":3: tests/unit/api/a_test.cpp has no test"),
    (changed("tests/unit/api/meson.build", "a_test", "b_test"), TIES + ":3: tests/unit/api/a_test.cpp is not among the files"),
    (changed("tests/integration/a.py", "check", "print"), TIES + ":6: tests/integration/a.py has no test"),
    (changed("tests/integration/meson.build", "['a.py']", "[]\nlong = ['a.py']"), TIES + ":6: tests/integration/a.py is not among the files"),
    (changed("tests/conformance/scenarios/a.py", "@scenario", "@other"), TIES + ":7: tests/conformance/scenarios/a.py has no test"),
    (changed("tests/sim/a.cpp", "synced", "stored"), TIES + ":9: tests/sim/a.cpp has no test"),
]
CLEAN = {
    **GUARANTEES,
    "src/base/a.hpp": HEADER + '#include <fmt/format.h>\n#include <tl/expected.hpp>\n#include "coterie/error.hpp"\n',
    "src/base/hash.cpp": HEAD + "#include <xxhash.h>\n",
    "src/raft/a.cpp": HEAD + '#include <map>\n#include "base/b.hpp"\n// std::shuffle, throw\nconst char* s = "virtual throw";\n',
    "src/wire/a.cpp": HEAD + '#include <capnp/message.h>\n#include "machine/m.hpp"\n#include "x.capnp.h"\n',
    "src/services/kv/codec.cpp": HEAD + '#include "kv.codec.h"\n#include "services/locks/types.hpp"\n',
    "src/wire/a_requests.hpp": REQUESTS,
    "src/gateway/routes/a.cpp": HEAD + "wire::ping a;\n",
    "src/store/a.cpp": HEAD + "#include <rocksdb/db.h>\n#include <unistd.h>\n#include <mutex>\n",
    "src/net/a.cpp": HEAD + "#include <sys/socket.h>\n#include <asio.hpp>\nvoid f() { throw 1; }\n",
    "src/kernel/meson.build": "sources = files()\nuses = [wire_dep, base_dep]\n",
    "tools/coterie/a.cpp": HEAD + '#include <CLI/CLI.hpp>\n#include <coterie/coterie.hpp>\n#include "b.hpp"\n',
    "docs/examples/a.cpp": HEAD + "#include <unistd.h>\n#include <coterie/coterie.hpp>\n",
    "docs/page.md": "# A page\n\n[here](#a-page), [there](../README.md#another-one)\n",
    "README.md": "# Another one\n\n```cpp\nint f() { return 1; }\n```\n",
    "src/render/counter_names.hpp": HEADER + 'const char* names[] = {"bad", "worse"};\n',
    "src/net/b.cpp": HEAD + 'void f(bool x) { stats_.add(x ? "bad" : "worse"); }\n',
    "docs/reference/events.md": "| Kind | |\n|---|---|\n| `a.came`, `.went` | `b.no` |\n",
    "src/kernel/b.cpp": HEAD + 'void f(bool x) { say(x ? "a.came" : "a.went"); }\n',
    "src/raft/b.cpp": "// A file (docs/page.md 1.2, README.md).\nconst char* s = \"gone.md\";  // TO" + "DO(#12): better\n",
}


def as_command(tool, root):
    run = subprocess.run([sys.executable, tool, "--root", root], capture_output=True, text=True, check=False)
    return run.returncode, run.stdout + run.stderr


@functools.cache
def loaded(tool):
    sys.path.insert(0, str(tool.parent))  # Python does this when it runs the tool as a command.
    return runpy.run_path(str(tool))


def as_function(tool, root):
    """To start the tool takes longer than to check a small tree."""
    with contextlib.redirect_stdout(io.StringIO()) as output:
        return loaded(tool)["main"](["--root", str(root)]), output.getvalue()


def check(repository, files, run):
    with tempfile.TemporaryDirectory() as folder:
        root = pathlib.Path(folder)
        (root / "src").mkdir()
        for name, text in files.items():
            path = root / name
            path.parent.mkdir(parents=True, exist_ok=True)
            path.write_text(text)
        return run(repository / "tools/check", root)


def main(repository):
    passed, failures = 0, []
    trees = [CLEAN, *(files for files, _ in PLANTED)]
    # The first two show both exit statuses of the command.
    outcomes = [check(repository, files, as_command if number < 2 else as_function) for number, files in enumerate(trees)]
    for (status, output), expected in zip(outcomes, [None, *(expected for _, expected in PLANTED)]):
        good = status == 1 and any(line.startswith(expected) for line in output.splitlines()) if expected else status == 0
        if good:
            passed += 1
        else:
            failures.append(((expected or "clean tree").replace(":", " "), output.strip().replace("\n", "; ")))
    for name, why in failures:
        print(f"failed {name}: {why}")
    print(f"{passed} passed, {len(failures)} failed")
    return 1 if failures else 0


sys.exit(main(pathlib.Path(sys.argv[1])))
