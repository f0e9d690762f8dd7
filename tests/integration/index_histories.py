#!/usr/bin/env python3
"""Index feeds after each procedure of the manual that creates, joins or rewinds a cluster.

usage: COTERIE=path/to/coterie index_histories.py [PART...]
"""

import contextlib
import json
import pathlib
import shutil
import subprocess
import sys
from collections.abc import Iterator

from api import door
from archives import STORED, unpack
from managed_apps import run_parts
from nodes import COTERIE, TIMEOUT, check, cluster, eventually, same

sys.dont_write_bytecode = True
sys.path.append(str(pathlib.Path(__file__).resolve().parents[2] / "src/clients/python"))
import coterie  # noqa: E402


class Index:
    """An index in a file. Without a database, it is rebuilt by replaying the journal."""

    def __init__(self, file: pathlib.Path, database: list[str] | None) -> None:
        self.file, self.database, self.rebuilds, self.is_broken = file, database, 0, False

    def load(self) -> tuple[int, list[str]]:
        return json.loads(self.file.read_text()) if self.file.exists() else (0, [])

    def store(self, position: int, pages: list[str]) -> None:
        self.file.parent.mkdir(exist_ok=True)
        self.file.write_text(json.dumps([position, sorted(set(pages))]))

    def position(self) -> int:
        return self.load()[0]

    def add(self, entries: list[coterie.Entry]) -> None:
        self.store(entries[-1].id, self.load()[1] + [entry.message for entry in entries])

    def rebuild(self, rebuild: coterie.IndexRebuild) -> None:
        if self.is_broken:
            raise OSError("the rebuild was interrupted")
        self.rebuilds += 1
        self.store(*((0, []) if self.database is None else (rebuild.position, self.database)))


class Site(cluster):
    """Nodes of any number of clusters, and the database of an application that uses them."""

    def __init__(self, folder: pathlib.Path) -> None:
        folder.mkdir()
        super().__init__(folder, "abc")
        self.database: list[str] = []

    def up(self, name: str, seed: str, *options: str) -> None:
        self.seeds = f"127.0.0.1:{self.ports[seed]}"
        ttl = ["--session-ttl", "2s"] if name == "b" else []  # This node rejoins, for which its old session has to expire.
        self.start(name, *options, *ttl, *(["--bootstrap", "single"] if name == seed else []))

        def has_joined() -> bool:
            own = self.status(name)
            return own.get("ready") and own["cluster_id"] == self.status(seed).get("cluster_id")
        eventually(has_joined)

    def status(self, name: str) -> dict:
        try:
            return self.api(name)("GET", "status").body
        except OSError:
            return {}

    def wipe(self, name: str) -> None:
        self.kill(name)
        shutil.rmtree(self.folder / name)

    def found(self, name: str, *words: object) -> None:
        """Replaces the node's data directory with the one that `cluster restore` or `cluster recover` creates."""
        subprocess.run([COTERIE, "cluster", *words, "--data", self.folder / "new", "--name", name, "--bind", f"127.0.0.1:{self.ports[name]}"],
                       check=True, capture_output=True)
        shutil.rmtree(self.folder / name)
        (self.folder / "new").rename(self.folder / name)
        self.up(name, name)

    def api(self, name: str) -> door:
        return door(self.folder / name / "api.sock")

    def write(self, name: str, count: int) -> list[int]:
        pages = [f"page{len(self.database) + n:03}" for n in range(count)]
        self.database += pages
        request = ("POST", "journal-batches/pages", {"entries": [{"message": page} for page in pages]}, {"Idempotency-Key": pages[0]})
        return eventually(lambda: self.api(name)(*request), lambda got: got.status < 500).body["ids"]

    def index(self, path: str, replays: bool = False) -> Index:
        return Index(self.folder / path, None if replays else self.database)

    def indexes(self, name: str) -> list[Index]:
        """Returns one index inside the node's data directory, and two outside."""
        return [self.index(path) for path in (f"{name}/caches/inside", f"{name}-outside", f"{name}-late")]

    @contextlib.contextmanager
    def feeding(self, index: Index, *names: str) -> Iterator[coterie.IndexFeed]:
        with coterie.connect([str(self.folder / name) for name in names], session_ttl=60, timeout=60, on_error=lambda error: None) as client:
            with client.journal("pages").index_feed(index, limit=2) as feed:
                yield feed

    def update(self, name: str, *indexes: Index) -> None:
        for index in indexes:
            with self.feeding(index, name) as feed:
                assert feed.wait_current(TIMEOUT), feed.progress()

    def expect(self, what: str, name: str, indexes: list[Index], rebuilds: int) -> None:
        """Each index stays offline until the earlier ones are current and the journal has grown again."""
        for index in indexes:
            index.rebuilds = 0
            self.update(name, index)
            seen = [index.load()[1] == self.database, index.rebuilds]
            self.update(name, index)
            same(f"{what}: the index '{index.file.name}' is complete after {rebuilds} rebuilds, and its next start needs none",
                 seen + [index.rebuilds], [True, rebuilds, rebuilds])
            self.write(name, 1)


@contextlib.contextmanager
def site(folder: pathlib.Path) -> Iterator[Site]:
    made = Site(folder)
    try:
        yield made
    finally:
        made.end()


def same_cluster(folder: pathlib.Path) -> None:
    with site(folder) as s:
        s.up("a", "a")
        same("a new cluster counts from 1", s.write("a", 3), [1, 2, 3])
        s.up("b", "a")
        indexes, replayed = s.indexes("b"), s.index("replayed", replays=True)
        s.update("b", *indexes, replayed)
        same("a plain reader sees no gap where the ids jump", [s.write("a", 1)[0] > 2**50, s.api("a")("GET", "journals/pages", after=3).body["gap"]],
             [True, False])
        for name in "ba":
            s.stop(name)
        s.up("a", "a")
        s.up("b", "a")
        s.expect("restart", "b", [*indexes, replayed], 0)
        shutil.copy(indexes[0].file, folder / "copy")
        s.expect("copy to another node", "a", [s.index("copy")], 0)

        eventually(lambda: s.run("b", "leave")[0] == 0)  # The node refuses while it has no contact with the leader.
        s.nodes["b"].wait(TIMEOUT)
        s.write("a", 2)
        s.up("b", "a", "--rejoin")
        s.expect("rejoin of the same cluster", "b", indexes, 0)

        with s.feeding(indexes[1], "b", "a") as feed:
            assert feed.wait_current(TIMEOUT)
            s.wipe("b")
            s.write("a", 2)
            same("a feed fails over without a rebuild", [feed.wait_current(TIMEOUT), indexes[1].load()[1], indexes[1].rebuilds], [True, s.database, 0])
        s.up("b", "a")
        s.expect("lost disk", "b", indexes[:1], 1)
        s.expect("lost disk", "b", indexes[1:], 0)


def rejoin(folder: pathlib.Path) -> None:
    with site(folder) as s:
        s.up("a", "a")
        s.up("b", "b")
        s.write("b", 3)
        indexes, replayed, moving = s.indexes("b"), s.index("replayed", replays=True), s.index("moving")
        s.update("b", *indexes, replayed, moving)
        s.stop("b")
        kept = s.write("a", 8)
        s.up("b", "a", "--rejoin")
        s.expect("rejoin, at a node that has not moved", "a", [moving], 1)
        s.stop("b")
        s.up("b", "a")

        indexes[0].is_broken = True
        with s.feeding(indexes[0], "b") as feed:
            check("an interrupted rebuild leaves the index outdated",
                  eventually(lambda: "interrupted" in (feed.progress().error or "")) and not feed.wait_current(0.2))
        indexes[0].is_broken = False
        s.expect("rejoin", "b", indexes, 1)
        same("the replayed index has a position that both clusters have issued", replayed.position(), kept[2])
        s.update("b", replayed)
        same("it is rebuilt too", replayed.load()[1], s.database[3:])


def unused_cluster(folder: pathlib.Path) -> None:
    with site(folder) as s:
        s.up("a", "a")
        s.up("b", "b")
        indexes = s.indexes("b")
        s.update("b", *indexes)
        s.stop("b")
        s.write("a", 3)
        s.up("b", "a")
        s.expect("joining from an unused cluster", "b", indexes, 1)


def new_cluster(folder: pathlib.Path) -> None:
    with site(folder) as s:
        s.up("a", "a")
        s.write("a", 3)
        indexes, running, joining = s.indexes("a"), s.index("running"), s.index("joining")
        s.update("a", *indexes, joining)
        with s.feeding(running, "a") as feed:
            assert feed.wait_current(TIMEOUT)
            s.wipe("a")
            s.database.append("page003")  # Its entry is lost.
            s.up("a", "a")
            s.write("a", 8)
            same("a running feed is not current before it has noticed the new cluster", [feed.wait_current(TIMEOUT), running.load()[1]], [True, s.database])
        s.expect("wiped data directory", "a", indexes, 1)
        s.up("b", "a")
        s.expect("joining another cluster with an empty directory", "b", [joining], 1)


def recover(folder: pathlib.Path) -> None:
    with site(folder) as s:
        s.up("a", "a")
        s.up("b", "a")
        survivor, voter, replayed = s.indexes("b"), s.indexes("a"), s.index("replayed", replays=True)
        s.update("b", *survivor)
        s.write("a", 5)
        s.update("b", *survivor, replayed)
        s.stop("b")
        s.write("a", 2)
        s.update("a", *voter)
        s.wipe("a")
        s.found("b", "recover", "--from", folder / "b")

        s.update("b", replayed)
        same("a replay passes the recovery in several batches", [replayed.load()[1], replayed.rebuilds], [s.database[:5], 2])
        s.expect("recovery", "b", survivor, 1)
        s.up("a", "b")
        s.expect("return of the old voter", "a", voter, 1)
        s.update("a", replayed)
        replayed.rebuilds = 0
        s.update("b", replayed)
        same("a replayed index continues once it has a new entry", [replayed.load()[1], replayed.rebuilds], [s.database[:5] + s.database[7:], 0])


def restore(folder: pathlib.Path) -> None:
    with site(folder) as s:
        s.up("a", "a")
        kept = s.write("a", 3)
        s.must("a", "cluster", "snapshot", str(folder / "before"))
        indexes, early = s.indexes("a"), s.index("early")
        s.update("a", early)
        s.write("a", 1)
        s.must("a", "cluster", "snapshot", str(folder / "after"))
        lost = s.write("a", 2)
        s.update("a", *indexes)
        for snapshot in ("after", "before"):
            s.stop("a")
            s.found("a", "restore", folder / snapshot)
            what = f"restore of a snapshot from {snapshot} the first feed"
            s.expect(what, "a", [early, *indexes], 1)
            check(f"{what}: new ids are larger than the old cluster's", lost[-1] < s.write("a", 1)[0] < 2**53)
            same(f"{what}: only a plain reader of lost entries sees a gap",
                 [s.api("a")("GET", "journals/pages", after=position).body["gap"] for position in (kept[-1], lost[-1])], [False, True])


def without_quorum(folder: pathlib.Path) -> None:
    with site(folder) as s:
        s.up("a", "a")
        s.up("b", "a")
        ids = s.write("b", 3)
        s.kill("a")
        eventually(lambda: not s.status("b")["quorum"])
        index = s.index("index")
        with s.feeding(index, "b") as feed:
            check("a cluster's first feed needs no quorum", eventually(lambda: feed.progress().position == ids[-1]))


def upgrade(folder: pathlib.Path) -> None:
    """Version 0.6.0 left two clusters of one node each, and indexes whose positions name no history."""
    with site(folder) as s:
        unpack(STORED / "indexes-0.6.0.tar.xz", folder)
        s.database += json.loads((folder / "database.json").read_text())
        indexes = {name: s.indexes(name) for name in "ab"}
        s.up("a", "a")
        s.up("b", "a", "--rejoin")
        s.expect("upgrade and rejoin", "b", indexes["b"], 1)
        s.expect("upgrade", "a", indexes["a"], 0)


if __name__ == "__main__":
    run_parts(same_cluster, rejoin, unused_cluster, new_cluster, recover, restore, without_quorum, upgrade)
