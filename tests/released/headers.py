#!/usr/bin/env python3
"""What the compiler says to a host that does not fit the public headers, or ignores what they give."""

import concurrent.futures
import os
import pathlib
import re
import subprocess
import sys
import tempfile

INCLUDE = pathlib.Path(__file__).resolve().parents[2] / "include"
HEADERS = sorted(path.relative_to(INCLUDE).as_posix() for path in INCLUDE.glob("coterie/*.hpp"))

# Compiled so a host does not fit the library: option -> what it is told.
OTHERWISE = {
    "-std=c++17": "libcoterie needs C++20",
    "-D_GLIBCXX_DEBUG": "can't be used with -D_GLIBCXX_DEBUG",
    "-D_GLIBCXX_USE_CXX11_ABI=0": "can't be used with -D_GLIBCXX_USE_CXX11_ABI=0",
}

# A statement that does less than it seems to -> the reason that the compiler gives. It is a warning, since users have such
# programs.
IGNORED = {
    'n.locks().semaphore("x", 3).acquire();': "it is given back with this object: keep it",
    'n.locks().semaphore("x", 3).acquire(ec);': "it is given back with this object: keep it",
    'n.locks().semaphore("x", 3).try_acquire();': "an unkept permit is given back",
    'n.locks().semaphore("x", 3);': "a handle holds nothing: acquire a permit",
    'n.locks().get("x");': "a handle holds nothing: lock it",
    "m.try_lock();": "false: not locked",
    "m.try_lock(ec);": "false: not locked",
    "m.lock(std::stop_token());": "false: not locked",
    "m.lock(std::stop_token(), ec);": "false: not locked",
    "m.try_lock_for(1s);": "false: not locked",
    "m.try_lock_until(std::chrono::steady_clock::now(), ec);": "false: not locked",
    "m.try_lock_shared();": "false: not locked",
    "m.try_lock_shared_for(1s, ec);": "false: not locked",
    "m.try_lock_shared_until(std::chrono::steady_clock::now());": "false: not locked",
    'j.consumer("x");': "this handle stays as it is: use the new one",
    "j.wait_visible(1s);": "false: entries may be missing yet",
    "feed.wait_current(1s);": "false: entries may be missing yet",
    "index_feed(j, index_functions());": "the feed ends with this object: keep it",
    'n.kv().compare_and_set("k", 1, "v");': "nothing: it was not put",
    'n.kv().compare_and_remove("k", 1);': "false: it was not removed",
    "n.kv().change(kv_step());": "nothing: a condition did not hold",
    "n.on_state([](node_state) {});": "the callback ends with this object: keep it, or detach()",
    'n.messages().listen("c", [](const message&) {});': "the callback ends with this object: keep it, or detach()",
    'n.jobs().register_runner("r", [](const job_run&) { return job_result(); });': "the callback ends with this object: keep it, or detach()",
    "n.gate();": "it stops nothing: refuse the request when it is false",
    "node::start({});": "the node ends with this object: keep it",
    "call_within(1s);": "it counts as long as it lives: give it a name",
    'job_result::failed("x");': "the runner has to return it",
    "processed::partial(1);": "the handler has to return it",
    'work_result::failed("x");': "the handler has to return it",
    'n.open_queue("q").work(work_handler());': "the callback ends with this object: keep it, or detach()",
}

# Constructors that are the library's.
PRIVATE = """
template <class T, class... From>
constexpr bool no = !std::is_constructible_v<T, From...>;
static_assert(no<subscription, std::shared_ptr<detail::subscription_state>>);
static_assert(no<cluster_mutex, std::shared_ptr<detail::lock_core>, std::string, lock_options>);
static_assert(no<cluster_semaphore, std::shared_ptr<detail::lock_core>, std::string, std::uint32_t, lock_options>);
static_assert(no<lock_lease, std::shared_ptr<detail::lease_core>> && no<lock_service, std::shared_ptr<detail::lock_core>>);
static_assert(no<journal, std::shared_ptr<detail::node_core>, std::string>);
static_assert(no<queue, std::shared_ptr<detail::node_core>, std::string>);
static_assert(no<kv_store, std::shared_ptr<detail::node_core>> && no<messenger, std::shared_ptr<detail::node_core>>);
static_assert(no<job_service, std::shared_ptr<detail::job_core>> && no<cache_manager, std::shared_ptr<cache_manager::impl>>);
static_assert(no<cache<int, int>, detail::cache_core> && no<local_cache<int, int>, detail::cache_core>);
static_assert(no<cached_reference<int>, detail::cache_core>);
"""


def errors_of(source: str, *options: str) -> tuple[int, list[str]]:
    """What the compiler says of it: exit status, and each warning or error."""
    with tempfile.NamedTemporaryFile("w", suffix=".cpp") as file:
        file.write(source)
        file.flush()
        compiler = os.environ.get("CXX", "c++").split()
        done = subprocess.run([*compiler, "-std=c++20", "-fsyntax-only", f"-I{INCLUDE}", *options, file.name],
                              capture_output=True, text=True, check=False, env={**os.environ, "LC_ALL": "C"})
    return done.returncode, [line for line in done.stderr.splitlines() if re.search(r"(error|warning): ", line)]


def refused(header: str, option: str) -> str | None:
    # Its first words count: what follows from it may fill screens. To read the includes is enough for that.
    status, said = errors_of(f"#include <{header}>\n", option, "-E", "-o/dev/null")
    return None if status != 0 and OTHERWISE[option] in said[0] else f"{header} with {option}: {said[:2]}"


def main() -> int:
    wrong = []
    with concurrent.futures.ThreadPoolExecutor(os.cpu_count()) as pool:
        cases = [(header, option) for header in HEADERS for option in OTHERWISE]
        wrong += [what for what in pool.map(lambda case: refused(*case), cases) if what]
    _, said = errors_of("#include <coterie/coterie.hpp>\n", "-std=c++17")
    if len(said) != 2:
        wrong.append(f"a host hears more than that it needs C++20: {len(said)} errors")

    head = "#include <coterie/coterie.hpp>\nusing namespace coterie;\nusing namespace std::chrono_literals;\n" + PRIVATE
    source = head + "void f(node& n, cluster_mutex& m, journal& j, index_feed& feed, std::error_code& ec) {\n" + "\n".join(IGNORED) + "\n}\n"
    status, said = errors_of(source, "-Wall", "-Wextra")
    if status != 0:
        wrong.append(f"a host does not compile: {said}")
    first = source[: source.index("void f(")].count("\n") + 2
    told = {int(match[1]): match[2] for line in said if (match := re.search(r"\.cpp:(\d+):\d+: warning: (.*)", line))}
    for line, (statement, reason) in enumerate(IGNORED.items(), first):
        if reason not in told.get(line, ""):
            wrong.append(f"{statement} warns: {told.get(line)}")
    for what in wrong:
        print(what)
    print(f"{len(cases) + len(IGNORED) + 2 - len(wrong)} passed, {len(wrong)} failed")
    return 1 if wrong else 0


if __name__ == "__main__":
    sys.exit(main())
