#!/usr/bin/env python3
"""Checks the diagnostics for incompatible compiler options and for discarded results, and that released source patterns compile."""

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
    'n.locks().semaphore("x", 3).acquire();': "discarding the lease releases the lock",
    'n.locks().semaphore("x", 3).acquire(ec);': "discarding the lease releases the lock",
    'n.locks().semaphore("x", 3).try_acquire();': "discarding the permit releases it",
    'n.locks().semaphore("x", 3);': "the handle holds no permit: call acquire()",
    'n.locks().get("x");': "the handle does not hold the lock: call lock()",
    "m.try_lock();": "check whether the lock was acquired",
    "m.try_lock(ec);": "check whether the lock was acquired",
    "m.lock(std::stop_token());": "check whether the lock was acquired",
    "m.lock(std::stop_token(), ec);": "check whether the lock was acquired",
    "m.try_lock_for(1s);": "check whether the lock was acquired",
    "m.try_lock_until(std::chrono::steady_clock::now(), ec);": "check whether the lock was acquired",
    "m.try_lock_shared();": "check whether the lock was acquired",
    "m.try_lock_shared_for(1s, ec);": "check whether the lock was acquired",
    "m.try_lock_shared_until(std::chrono::steady_clock::now());": "check whether the lock was acquired",
    'j.consumer("x");': "only the returned handle uses the consumer",
    "j.wait_visible(1s);": "false means that the wait timed out",
    "feed.wait_current(1s);": "false means that the wait timed out",
    "index_feed(j, index_functions());": "discarding the feed stops it",
    'n.kv().compare_and_set("k", 1, "v");': "check whether the value was written",
    'n.kv().compare_and_remove("k", 1);': "check whether the key was removed",
    "n.kv().change(kv_step());": "check whether the transaction was applied",
    "n.on_state([](node_state) {});": "discarding the subscription cancels it: store it or call detach()",
    'n.messages().listen("c", [](const message&) {});': "discarding the subscription cancels it: store it or call detach()",
    'n.jobs().register_runner("r", [](const job_run&) { return job_result(); });': "discarding the subscription cancels it: store it or call detach()",
    "n.kv().commit(kv_transaction());": "check whether the transaction was applied",
    "n.kv().commit(kv_transaction(), ec);": "check whether the transaction was applied",
    'work_result::retry("x");': "return this result from the handler",
    "n.accepting_requests();": "reject the request if this returns false",
    "n.gate();": "reject the request if this returns false",
    "node::start({});": "discarding the node stops it",
    "call_within(1s);": "the timeout lasts only as long as this object: store it in a variable",
    'job_result::failed("x");': "return this result from the runner",
    "processed::partial(1);": "return this result from the handler",
    'work_result::failed("x");': "return this result from the handler",
    'n.open_queue("q").work(work_handler());': "discarding the subscription cancels it: store it or call detach()",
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

# Programs written against 0.3.0 may declare its types, decompose its structs and pass its functions as callables.
FORWARD_DECLARATIONS = "namespace coterie { struct queue_item; struct queue_entry; struct queue_info; class kv_step; }\n"
RELEASED_PATTERNS = """
subscription released_patterns(queue& q) {
  [[maybe_unused]] auto [type, message, key, group, priority, delay, expires] = queue_item();
  [[maybe_unused]] auto [options, length, due, behind, later, taken, aside, bytes, places, oldest, rate,
                         added, done, failed, expired, warning, here] = q.info();
  node::check({});
  node::check({"a", "cluster"}, {});
  const std::function<work_result()> succeed = work_result::done;
  return q.work([succeed](const auto& entry, auto, const auto&) {
    static_assert(std::is_same_v<decltype(entry), const queue_entry&>);
    return succeed();
  });
}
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
    head = FORWARD_DECLARATIONS + head + RELEASED_PATTERNS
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
