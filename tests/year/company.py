"""A small company's processes, and what they do in a day. Nobody cleans up, and no retention is shortened."""

import base64
import contextlib
import datetime
import os
import pathlib
import random
import shutil
import signal
import subprocess
import threading
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from typing import Any

from api import door, monitoring
from clocks import Clocks
from expect import CallError, equal
from languages import LANGUAGES
from managed_apps import node_pid
from nodes import COTERIE, TIMEOUT, alive, cluster, eventually
from ports import free_ports
from remote import Driver, Remote, environment

DAY = 24 * 3600
CYCLE = 10  # The company's routine repeats after this many days.
LICENCE_DAYS = 3000  # The delay of the entry, and the TTL of the key, that measure the age of the cluster.
SERVERS, CRASHING_SERVER = ["a", "b", "c"], "c"
NODES = [*SERVERS, "host", "managed"]
RUNS_PER_DAY = {"report": 144, "backup": 6}  # `host` runs the reports, and the servers run the backups as commands.
ORDERS_PER_DAY = 10  # host.cpp has the same value.
# This much of the journal `ledger` never changes. It is well above the 50 MiB that any ordinary compaction of RocksDB may rewrite.
ARCHIVE_MIB = 80
TENANTS = [f"{kind}.{number}" for kind in ("audit", "tenant") for number in range(500)]  # These journals sort around the ledger.
CLIENT_TIMERS = {"timeout": int(TIMEOUT) - 10, "session_ttl": 60}
CONFIGURATION = """
[runner.backup]
command = ["echo", "saved everything"]
"""


def discard(handle: Remote) -> None:
    handle.close()
    handle.forget()


class Service:
    """Finishes the work items of a driver's stream as they arrive, also those that are delivered again."""

    def __init__(self, stream: Remote, outcome_of: Callable[[Remote], str]) -> None:
        self.stream, self.outcome_of, self.is_closed = stream, outcome_of, False
        self.finished: list[Remote] = []
        threading.Thread(target=self.serve, daemon=True).start()

    def serve(self) -> None:
        with contextlib.suppress(CallError):  # The process has ended.
            while not self.is_closed:
                with contextlib.suppress(AssertionError):  # Nothing has arrived for a long time.
                    item = self.stream.take()
                    item.finish(outcome=self.outcome_of(item), reason="the export failed", cause="no space")
                    item.forget()
                    self.finished.append(item)

    def close(self) -> None:
        discard(self.stream)
        self.is_closed = True

    def messages(self) -> set[str]:
        return {message for batch in self.finished for message in batch.messages}


class Application:
    """A process that runs all year. It has one client for all that time, and another for each day's release."""

    def __init__(self, driver: Driver, client: Remote) -> None:
        self.driver, self.client, self.name = driver, client, driver.language.lower()
        self.day = 0
        self.worker = Service(client.work(name=self.name, concurrency=1), outcome_of_order)
        self.runner = Service(client.runner(name=self.name), lambda _: "throw" if self.day % 2 else "done")
        self.consumer = self.consume(client)
        self.cache = client.cache(name="pages", max_entries=10)
        self.release = contextlib.ExitStack()
        client.set_controls(name=self.name, result_ttl=DAY)
        client.schedule(name=self.name, runner=self.name, cron="0 0 0 1 1 ? 2099", on_overlap="allow")

    def consume(self, client: Remote) -> Service:
        return Service(client.process(name=self.name, consumer="index", limit=100), lambda _: "done")

    def take_orders(self, day: int) -> None:
        self.day = day
        for kind in ("plain", "slow", "broken" if day % CYCLE == 1 else "gift"):
            order = f"{self.name}.{day}.{kind}"
            hold = self.client.lock(name=order)
            self.client.put(key=f"carts/{order}", value="c" * 200, ttl=3 * DAY, guard=hold)
            hold.release()
            hold.forget()
            self.cache.load(key=order)
            self.cache.invalidate(key=f"{self.name}.{day}.plain")
            self.client.append(name=self.name, message=order)
            self.client.add(name=self.name, message=order, key=order)
        eventually(lambda: order in self.consumer.messages(), closely=True)
        self.client.run_job(name=self.name)
        eventually(lambda: len(self.runner.finished) >= day, closely=True)

    def deploy(self, day: int, node: pathlib.Path) -> None:
        """Starts an instance whose own name, election, cache, key and channel are new."""
        name = f"{self.name}.{day}"
        client = self.driver.begin("connect", addresses=[str(node)], application="web", instance=name, **CLIENT_TIMERS).take()
        client.campaign(name=name, label=name).forget()
        client.put(key=f"instances/{name}", value="up", ephemeral=True)
        cache, listener = client.cache(name=name, max_entries=10), client.listen(name=name)
        cache.load(key="home")
        client.invalidate_key(name=name, key="home")
        client.publish(name=name, message="deployed")
        consumer = self.consume(client)
        eventually(lambda: f"{name}.plain" in consumer.messages(), closely=True)
        for handle in (client, cache, listener):
            self.release.callback(discard, handle)
        self.release.callback(consumer.close)


def outcome_of_order(delivery: Remote) -> str:
    if delivery.message.endswith("broken"):
        return "reject"
    return "retry" if delivery.message.endswith("slow") and delivery.attempt == 1 else "done"


class Company(cluster):
    """Three servers, the embedding application `host`, three applications with clients, and a transient node for each day's release."""

    def __init__(self, folder: pathlib.Path, cleanup: contextlib.ExitStack, has_archive: bool) -> None:
        (folder / "server.toml").write_text(CONFIGURATION)
        super().__init__(folder, SERVERS)
        self.clocks, self.day, self.cleanup, self.has_archive = Clocks(folder), 0, cleanup, has_archive
        self.key_ages: dict[int, int] = {}  # For each day, this has the days that the TTLs of keys had counted by then.
        self.http = dict(zip(NODES, free_ports(len(NODES))))
        self.api = door(folder / "a/api.sock")
        self.pool = cleanup.enter_context(ThreadPoolExecutor())
        self.commands = dict(zip(LANGUAGES, self.pool.map(lambda language: LANGUAGES[language](folder / language), LANGUAGES)))
        cleanup.callback(self.end)
        for name in SERVERS:
            self.start_server(name)
        self.all_ready(SERVERS)
        self.host = self.start_host()
        self.applications = list(self.pool.map(self.start_application, [self.start_driver(language) for language in LANGUAGES]))
        self.all_ready(NODES)
        self.await_value(lambda: self.get("status")["voters"], len(NODES))
        self.must("a", "kv", "put", "licence", "valid", "--ttl", f"{LICENCE_DAYS}d")
        self.must("a", "queue", "add", "renewals", "renew", "licence", "--delay", f"{LICENCE_DAYS}d")
        self.must("a", "queue", "set", "bills", "--result-ttl", "24h")
        if has_archive:
            self.fill_archive()
        for job, runs in RUNS_PER_DAY.items():
            self.schedule(job, runner=job, every_ms=DAY * 1000 // runs, on_misfire="fire_all", on_overlap="allow",
                          catch_up_ms=2 * DAY * 1000)

    def environment(self, name: str, **settings: object) -> dict[str, str]:
        variables = {f"COTERIE_NODE_{setting.upper()}": str(value) for setting, value in settings.items()}
        return environment(COTERIE_BIN=os.path.abspath(COTERIE), XDG_STATE_HOME=str(self.folder), **self.clocks.variables, **variables)

    def start_server(self, name: str) -> None:
        self.start(name, "--config", str(self.folder / "server.toml"), "--http", f"127.0.0.1:{self.http[name]}")

    def start_host(self) -> subprocess.Popen[str]:
        variables = self.environment("host", data=self.folder / "host", bind="127.0.0.1:0", seeds=self.seeds, http=f"127.0.0.1:{self.http['host']}")
        with open(self.folder / "host.log", "ab") as log:
            host = subprocess.Popen([os.environ["YEAR_HOST"]], stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=log, text=True,
                                    env=variables | {"COTERIE_NODE_NAME": "host"})
        self.cleanup.enter_context(host)
        self.cleanup.callback(host.kill)
        return host

    def start_driver(self, language: str) -> Driver:
        variables = self.environment(language, http=f"127.0.0.1:{self.http['managed']}")
        driver = Driver(language, self.commands[language], self.folder / f"{language}.log", variables)
        self.cleanup.callback(driver.kill)
        return driver

    def start_application(self, driver: Driver) -> Application:
        """The Python application has the managed node. The others prefer the server that crashes."""
        if driver.language == "Python":
            client = driver.begin("start", name="managed", data=str(self.folder / "managed"), bind="127.0.0.1:0", seeds=self.seeds.split(","),
                                  **CLIENT_TIMERS)
        else:
            client = driver.begin("connect", addresses=[str(self.folder / name) for name in reversed(SERVERS)], instance=driver.language, **CLIENT_TIMERS)
        return Application(driver, client.take())

    def end(self) -> Any:
        if managed := node_pid(self.folder / "managed"):
            with contextlib.suppress(ProcessLookupError):
                os.kill(managed, signal.SIGKILL)
            eventually(lambda: not alive(managed))
        return super().end()

    def get(self, path: str, node: str = "a", **options: object) -> Any:
        return eventually(lambda: door(self.folder / node / "api.sock")("GET", path, **options), lambda got: got.status < 500, closely=True).body

    def metrics(self, node: str) -> dict[str, float]:
        lines = monitoring(self.http[node], "/metrics")[1].splitlines()
        return {series: float(value) for series, value in (line.rsplit(" ", 1) for line in lines if line.startswith("coterie_"))}

    def schedule(self, job: str, **order: object) -> None:
        eventually(lambda: self.api("PUT", f"jobs/{job}", order), lambda got: got.status < 400)

    def fill_archive(self) -> None:
        """Appends entries that do not compress, in batches of 1 MiB."""
        self.must("a", "journal", "set", "ledger", "--retention", f"{LICENCE_DAYS}d")
        noise = random.Random(1)
        for batch in range(ARCHIVE_MIB):
            entries = [{"type": "booked", "message": base64.b64encode(noise.randbytes(1500)).decode()} for _ in range(512)]
            headers = {"Idempotency-Key": str(batch)}
            eventually(lambda: self.api("POST", "journal-batches/ledger", {"entries": entries}, headers), lambda got: got.status < 400)

    def audit_tenants(self) -> None:
        """Appends a tiny entry to each tenant's journal, which also loses one to its retention each day."""
        appends = [{"journal": tenant, "type": "seen", "message": "yes"} for tenant in TENANTS]
        eventually(lambda: self.api("POST", "transactions", {"then": [], "append": appends}), lambda got: got.status < 400)

    def hurry(self) -> None:
        """Moves the clocks by five seconds. The steps are shorter than an election timeout, and wait for the nodes' writes."""
        for node in NODES * 5:
            door(self.folder / node / "api.sock")("PUT", "values/heartbeat", "")
            self.clocks.advance(0.2)

    def await_value(self, read: Callable[[], object], expected: object) -> None:
        """Lets the clocks run fast until `read` returns this value, because a leader waits up to a minute before some of its duties."""
        eventually(read, lambda value: value == expected or self.hurry(), closely=True)

    def each_application(self, action: Callable[[Application], None]) -> None:
        list(self.pool.map(action, self.applications))

    def pass_night(self) -> int:
        """Pauses all processes for 24 hours, and returns the age of the cluster in days, as the delay of an entry shows it.

        The pause ends all sessions and usually the leader's term, and the jobs then catch up on their runs. If a write was in flight, the
        next leader may take the pause for an outage. At most the keys then age, and the night must be repeated.
        """
        self.finish_work()
        self.clocks.advance(DAY)
        eventually(lambda: all(self.get("status", node)["ready"] for node in NODES), closely=True)
        [licence] = self.get("values", prefix="licence")["items"]
        self.key_ages[self.day] = round(LICENCE_DAYS - licence["ends_in_ms"] / 1000 / DAY)
        [renewal] = self.get("entries/renewals", state="delayed")["items"]
        return int(LICENCE_DAYS - (datetime.datetime.fromisoformat(renewal["due"]) - self.clocks.now()).total_seconds() / DAY)

    def live_a_day(self) -> None:
        evening, comparisons = self.clocks.now().isoformat(), self.comparisons()
        self.day += 1
        eventually(self.pass_night, lambda age: age == self.day)
        self.start(f"web-{self.day}", "--non-voter", "--tag", "coterie.transient=true")
        print(self.day, file=self.host.stdin, flush=True)
        if self.has_archive:
            self.audit_tenants()
        self.each_application(lambda application: application.take_orders(self.day))
        equal(self.host.stdout.readline(), f"{self.day * ORDERS_PER_DAY}\n")
        self.deploy()
        eventually(lambda: self.comparisons() > comparisons, closely=True)
        for job in RUNS_PER_DAY:
            eventually(lambda: self.has_run_enough(job, evening), closely=True)
        if self.day % CYCLE == 3:
            self.crash_server()
        if self.day % CYCLE == 5:
            self.crash_application()

    def comparisons(self) -> float:
        return self.metrics("a")["coterie_replica_comparisons_total"]

    def has_run_enough(self, job: str, evening: str) -> bool:
        """Starts a run by hand if one is missing. A leader that survives the night drops the runs, because no runner has a session."""
        self.finish_work()
        runs = self.get(f"runs/{job}", limit=2 * RUNS_PER_DAY[job])["items"]
        if sum(run["outcome"] in ("success", "failed") and run["started"] > evening for run in runs) >= RUNS_PER_DAY[job]:
            return True
        self.api("POST", f"runs/{job}")
        return False

    def finish_work(self) -> None:
        eventually(self.unfinished_work, lambda names: not names, closely=True)

    def unfinished_work(self) -> list[str]:
        now = self.clocks.now().isoformat()
        due = [job["id"] for job in self.get("jobs")["items"] if job["waiting"] or (job["next"] < now if job["next"] else not job["last_outcome"])]
        running = [job for job in RUNS_PER_DAY if not all(run["outcome"] for run in self.get(f"runs/{job}", limit=20)["items"])]
        return due + running + [queue["name"] for queue in self.work_queues() if queue["length"] or queue["taken"]]

    def work_queues(self) -> list[dict[str, Any]]:
        return [queue for queue in self.get("queues")["items"] if queue["name"] != "renewals"]

    def deploy(self) -> None:
        """Moves the instances to today's node, and schedules a one-time job. Yesterday's node stops, or crashes once in a cycle."""
        self.each_application(lambda application: application.release.close())
        if self.day % CYCLE == 8:
            self.kill(f"web-{self.day - 1}")
        elif self.day > 1:
            equal(self.stop(f"web-{self.day - 1}"), 0)
        self.schedule(f"migrate.{self.day}", runner="backup", at=self.clocks.now().strftime("%FT%TZ"))
        self.each_application(lambda application: application.deploy(self.day, self.folder / f"web-{self.day}"))
        shutil.rmtree(self.folder / f"web-{self.day - 1}", ignore_errors=True)  # Its machine is gone.

    def crash_server(self) -> None:
        self.kill(CRASHING_SERVER)
        self.start_server(CRASHING_SERVER)
        self.all_ready([CRASHING_SERVER])
        for _ in range(2):  # Gossip about the restart would otherwise arrive tomorrow, and postpone that day's comparison.
            self.hurry()

    def crash_application(self) -> None:
        driver = self.start_driver("Python")
        client = driver.begin("connect", addresses=[str(self.folder / "b")], **CLIENT_TIMERS).take()
        client.lock(name=f"import.{self.day}")
        client.put(key=f"instances/import.{self.day}", value="up", ephemeral=True)
        driver.kill()
