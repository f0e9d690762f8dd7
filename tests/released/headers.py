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
    'n.caches().watch("c", {});': "discarding the watch cancels it",
    "cache_watch().is_fresh();": "false means that the values may be stale",
    "index_feed(j, index_functions());": "discarding the feed stops it",
    'n.kv().compare_and_set("k", 1, "v");': "check whether the value was written",
    'n.kv().compare_and_remove("k", 1);': "check whether the key was removed",
    "n.on_state([](node_state) {});": "discarding the subscription cancels it: store it or call detach()",
    'n.messages().listen("c", [](const message&) {});': "discarding the subscription cancels it: store it or call detach()",
    'n.jobs().register_runner("r", [](const job_run&) { return job_result(); });': "discarding the subscription cancels it: store it or call detach()",
    "n.kv().commit(kv_transaction());": "check whether the transaction was applied",
    "n.kv().commit(kv_transaction(), ec);": "check whether the transaction was applied",
    'work_result::retry("x");': "return this result from the handler",
    "n.accepting_requests();": "reject the request if this returns false",
    "node::start({});": "discarding the node stops it",
    "call_within(1s);": "the timeout lasts only as long as this object: store it in a variable",
    'job_result::failed("x");': "return this result from the runner",
    "processed::partial(1);": "return this result from the handler",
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

# Programs that were written for an earlier release may declare its types, decompose its structs and pass its functions as callables.
FORWARD_DECLARATIONS = "namespace coterie { struct queue_item; struct queue_entry; struct queue_info; }\n"
RELEASED_PATTERNS = """
subscription released_patterns(queue& q) {
  [[maybe_unused]] auto [type, message, key, group, priority, delay, expires] = queue_item();
  [[maybe_unused]] auto [options, length, ready, blocked, delayed, active, dead, bytes, places, oldest, rate,
                         added, done, failed, expired, warning, here] = queue_info{.length = 1, .bytes = 2};
  std::ignore = member{.name = "a", .id = "", .address = "", .version = "", .since = {}, .rtt_ms = {}, .tags = {}, .leader = true};
  const std::function<work_result()> succeed = work_result::done;
  return q.work([succeed](const auto& entry, auto, const auto&) {
    static_assert(std::is_same_v<decltype(entry), const queue_entry&>);
    return succeed();
  });
}

// The names of functions without overloads stay unambiguous, and so do braced arguments.
void released_pointers(node& n, kv_transaction& t) {
  std::invoke(&node::wait_ready, n, 1s);
  std::ignore = std::tuple(&add_options::not_before, &add_options::handler_timeout, &work_result::retry, &work_result::postpone,
                           &kv_transaction::put, &call_result<int>::value, &async_call<int>::within);
  std::ignore = static_cast<void (node::*)(ms)>(&node::stop);
  std::ignore = static_cast<bool (node::*)(ms) const>(&node::wait_ready);
  std::ignore = static_cast<add_options& (add_options::*)(wall_time)>(&add_options::not_before);
  std::ignore = static_cast<work_result (*)(std::string, std::optional<ms>)>(&work_result::retry);
  std::ignore = static_cast<kv_transaction& (kv_transaction::*)(std::string_view, ms)>(&kv_transaction::touch);
  std::ignore = static_cast<async_call<int> (async_call<int>::*)(ms)&&>(&async_call<int>::within);
  std::ignore = static_cast<int& (call_result<int>::*)()>(&call_result<int>::value);
  n.stop({});
  n.wait_ready({});
  n.open_journal("j", {});
  n.kv().add("k", 1, {});
  t.put("k", "v", {});
  std::ignore = work_result::retry("why", {});
  std::ignore = work_result::retry("why", std::optional(1s));
  struct own_duration { operator ms() const { return 1s; } };
  n.wait_ready(own_duration());
  n.stop(own_duration());
}

// A program may have written a to_string() that the library lacked.
std::string to_string(outcome);
static_assert(std::is_same_v<decltype(to_string(outcome::lost)), std::string>);
"""

ARGUMENTS = "node& n, cluster_mutex& m, journal& j, queue& q, index_feed& feed, cache<int, int>& c, std::error_code& ec"

# These forms accept any duration and any time.
STANDARD = """
template <class Duration, class Time>
void standard_forms(""" + ARGUMENTS + """, Duration d, Time t) {
  call_within limit(d);
  node_settings().set("session-ttl", d);
  const any_duration exact(d);
  n.wait_ready(exact), n.stop(d), n.stop(d, ec), n.leave(d), n.leave(d, ec), n.activate(d), n.activate(d, ec);
  n.passivate(d), n.passivate(d, ec), n.passivate(d, passive_until::activated), n.open_journal("j", d), n.open_journal("j", d, ec);
  n.async_wait_ready(d).within(exact), n.async_activate(d), n.async_passivate(d), n.wait_for_completions(d);
  q.add({.delay = exact}, add_options().not_before(any_time(t)).handler_timeout(exact)), q.wait(1, d), q.wait(1, d, ec), q.async_wait(1, d);
  work_result::retry("why", exact), work_result::postpone(exact);
  j.set_retention(d), j.async_set_retention(d), j.wait_visible(d), j.wait_visible(d, ec), j.async_wait_visible(d);
  feed.wait_current(d), feed.wait_current(d, ec);
  auto& kv = n.kv();
  kv.put_with_ttl("k", "v", d), kv.put_with_ttl("k", "v", d, ec), kv.put_with_ttl("k", "v", d, {.ends_with_node = true}, ec);
  kv.touch("k", d), kv.touch("k", d, ec), kv.add("k", 1, d), kv.add("k", 1, d, ec);
  kv.async_put_with_ttl("k", "v", d), kv.async_touch("k", d), kv.async_add("k", 1, d);
  kv.commit(kv_transaction().put("k", "v", exact).add("k", 1, exact).touch("k", exact));
  next_run(once{.at = any_time(t)}, t), next_run(once(), t, ec);
  n.jobs().schedule_job("id", {}, job_options{.keep = any_duration(d)});
  n.jobs().stale_jobs("", d), n.jobs().stale_jobs("", d, ec), n.jobs().async_stale_jobs("", d);
  n.jobs().stale_history("id", 1, d), n.jobs().stale_history("id", 1, d, ec), n.jobs().async_stale_history("id", 1, d);
  auto permits = n.locks().semaphore("s", 2);
  m.async_try_lock(d), m.async_try_lock_shared(d), permits.try_acquire(d), permits.try_acquire(d, ec), permits.async_try_acquire(d);
  n.locks().stale_list(d), n.locks().stale_list(d, ec), n.locks().async_stale_list(d);
  n.messages().ask("n", "c", "", d), n.messages().ask("n", "c", "", d, ec), n.messages().ask_all("c", "", d), n.messages().ask_all("c", "", d, ec);
  c.invalidate_and_wait(1, d), c.invalidate_and_wait(1, d, ec), c.invalidate_and_wait(m.guard(), 1, d), c.async_invalidate(1, d);
  std::ignore = n.caches().watch("c", {}, d), n.caches().invalidate_and_wait("c", {}, d), n.caches().async_invalidate("c", {}, d);
}
void standard_forms(""" + ARGUMENTS + """) {
  standard_forms(n, m, j, q, feed, c, ec, 1s, wall_time());
  standard_forms(n, m, j, q, feed, c, ec, 1ns, std::chrono::system_clock::now());
  standard_forms(n, m, j, q, feed, c, ec, 1.5s, std::chrono::steady_clock::now());
  n.caches().get<int, int>("c", {}, {}, {}, [](int, int) { return entry_options{.marks = {"tag"}}; });
  config<int>(n, "c").set(1);
  auto copies = std::tuple(member(), queue_details(), kv_transaction());
  copies = decltype(copies)(copies);
}
"""

# Each of these statements uses a name or a form that was removed, so none may compile with another meaning.
REMOVED = """
node_options();
start_options();
start_terms();
node::check({"a", "cluster"});
node::check({.name = "a"});
n.gate();
n.local_home();
node_settings().on_log({});
member().state;
member().role;
member{"name", "id", "address", "alive", "voter"};
enqueue_options();
q.add(queue_item(), {.binary = true});
q.add(queue_item(), {1s});
q.async_add(queue_item(), {.binary = true});
not_before({});
q.info();
q.aside();
q.retry(1);
q.details().due;
work_result::failed("x");
work_result::refused("x");
j.enqueue("type", "message");
j.keep(1s);
j.allow(3000);
kv_step();
kv_transaction().enqueue("q", {});
kv_transaction().append("j", "message");
n.kv().put_for("k", "v", 1s);
n.kv().change({});
job_terms();
n.jobs().set_places(1);
n.election("e").stand({});
n.locks().async_acquire("l", {}, {});
n.messages().async_ask("", "c", "", {});
entry_terms();
c.remove_marked("x");
coterie_stand(nullptr, nullptr, nullptr, nullptr, nullptr);
coterie_journal_follow(nullptr, nullptr, 0, nullptr, nullptr, nullptr);
COTERIE_TRY_AGAIN;
COTERIE_REFUSED;
""".strip().splitlines()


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


def durations_and_times() -> list[str]:
    head = "#include <coterie/coterie.h>\n#include <coterie/coterie.hpp>\nusing namespace coterie;\nusing namespace std::chrono_literals;\n"
    return errors_of(head + STANDARD, "-Wno-unused-result", "-Wno-unused-value")[1]


def removed_names() -> list[str]:
    """Returns a finding for each statement in REMOVED that compiles."""
    head = "#include <coterie/coterie.h>\n#include <coterie/coterie.hpp>\nusing namespace coterie;\nusing namespace std::chrono_literals;\n"
    _, said = errors_of(head + "".join(f"void f{i}({ARGUMENTS}) {{ {statement} }}\n" for i, statement in enumerate(REMOVED)), "-w")
    return [f"{statement} still compiles" for line, statement in enumerate(REMOVED, head.count("\n") + 1)
            if not any(f".cpp:{line}:" in error for error in said)]


def braced_lists() -> str:
    """Returns assertions that a braced batch of literals does not compile, and that other lists keep their meaning."""
    refused_lists = ["{" + ", ".join([item] * count) + "}" for count in range(4)
                     for item in ('{"a", "x"}', '{.type = "a", .message = "x"}')]
    one_item = ["{item}", '{"a"}', '{"a", "x"}', '{{"a"}, {"x"}}', "{{}, {}}", "{{p, p + 1}, {p, p + 1}}", '{.type = "a", .message = "x"}']
    batches = ["{{item, item}}", '{{{"a", "x"}, {"b", "y"}}}', '{{{"a"}, {"b"}}}']
    calls = {"journal": ["append(%s)", "append(%s, {}, ec)", "async_append(%s)", "async_append(%s, {})"],
             "queue": ["add(%s)", "add(%s, ec)", "add(%s, add_options())", "add(%s, add_options(), ec)", "async_add(%s)",
                       "async_add(%s, add_options())", "add(%s, {}, ec)", "async_add(%s, {})"]}
    source = ""
    for handle, forms in calls.items():
        parameters = f"{handle}_item item, const char* p, std::error_code ec"
        source += f"template <class Handle> void braced(Handle& h, {parameters}) {{\n"
        for form in forms:
            source += "".join(f"static_assert(!requires {{ h.{form % text}; }});\n" for text in refused_lists)
            for lists, meaning in ((one_item, "item"), (batches, "std::vector{item}")):
                source += "".join(f"static_assert(std::same_as<decltype(h.{form % text}), decltype(h.{form % meaning})>);\n" for text in lists)
        source += f"}}\ntemplate void braced({handle}&, {parameters});\n"
    return source


def older_libstdcxx() -> list[str]:
    """Returns a finding unless a libstdc++ before version 16 is refused."""
    source = "#include <version>\n#undef _GLIBCXX_RELEASE\n#define _GLIBCXX_RELEASE 15\n#include <coterie/abi.hpp>\n"
    status, said = errors_of(source)
    return [] if status != 0 and "compile with GCC 16" in said[0] else [f"libstdc++ 15 is not refused: {said}"]


def c_header() -> list[str]:
    """Returns a finding unless coterie.h is C99, which binding generators can read."""
    command = [*os.environ.get("CC", "cc").split(), "-std=c99", "-pedantic-errors", "-Wstrict-prototypes", "-Werror", "-fsyntax-only", f"-I{INCLUDE}"]
    done = subprocess.run([*command, "-xc", "-"], input="#include <coterie/coterie.h>\n", capture_output=True, text=True, check=False)
    return [] if done.returncode == 0 else [f"coterie.h is not C99: {done.stderr}"]


def main() -> int:
    wrong = older_libstdcxx() + c_header() + durations_and_times() + removed_names()
    with concurrent.futures.ThreadPoolExecutor(os.cpu_count()) as pool:
        cases = [(header, option) for header in HEADERS for option in OTHERWISE]
        wrong += [what for what in pool.map(lambda case: refused(*case), cases) if what]
    _, said = errors_of("#include <coterie/coterie.hpp>\n", "-std=c++17")
    if len(said) != 2:
        wrong.append(f"a host hears more than that it needs C++20: {len(said)} errors")

    head = "#include <coterie/coterie.hpp>\nusing namespace coterie;\nusing namespace std::chrono_literals;\n" + PRIVATE
    head = FORWARD_DECLARATIONS + head + RELEASED_PATTERNS + braced_lists()
    source = head + "void f(node& n, cluster_mutex& m, journal& j, index_feed& feed, std::error_code& ec) {\n" + "\n".join(IGNORED) + "\n}\n"
    status, said = errors_of(source, "-Wall", "-Wextra")
    if status != 0:
        wrong.append(f"a host does not compile: {said}")
    wrong += [f"a released program gets a warning: {line}" for line in said if "unused-result" not in line and "unused-value" not in line]
    first = source[: source.index("void f(")].count("\n") + 2
    told = {int(match[1]): match[2] for line in said if (match := re.search(r"\.cpp:(\d+):\d+: warning: (.*)", line))}
    for line, (statement, reason) in enumerate(IGNORED.items(), first):
        if reason not in told.get(line, ""):
            wrong.append(f"{statement} warns: {told.get(line)}")
    for what in wrong:
        print(what)
    print(f"{len(cases) + len(IGNORED) + len(REMOVED) + 4 - len(wrong)} passed, {len(wrong)} failed")
    return 1 if wrong else 0


if __name__ == "__main__":
    sys.exit(main())
