"""A journal loses nothing in silence: gaps are reported until they are handled, and an idempotency key names one batch."""

from catalog import scenario
from expect import equal, equals, fails
from remote import Driver, Remote
from scenarios.indexes import expire_all
from testbed import Testbed
from waiting import eventually


class Consumer:
    """A consumer that has processed one entry, and has then lost the entry `lost` to the retention. The entry "kept" follows."""

    def __init__(self, bed: Testbed, name: str, options: dict[str, object]) -> None:
        self.bed, self.name, self.options = bed, name, options
        client = self.connect()
        self.append("first")
        self.expect_batch(client, self.process(client), "first")
        client.close()
        self.lost = self.append("lost")
        self.kept = self.expire_and_append("kept")

    def connect(self, driver: Driver | None = None) -> Remote:
        return self.bed.connect(driver=driver, application=self.name, **self.options)

    def append(self, message: str) -> int:
        return int(self.bed.connect().append(name=self.name, message=message))

    def expire_and_append(self, message: str) -> int:
        expire_all(self.bed, self.name)
        return self.append(message)

    def process(self, client: Remote, on_gap: bool | None = None) -> Remote:
        worker: Remote = client.process(name=self.name, consumer="c", limit=9, on_gap=on_gap)
        return worker

    def expect_batch(self, client: Remote, worker: Remote, message: str) -> None:
        batch = worker.take()
        equal(batch.messages, [message])
        batch.finish(outcome="done")
        eventually(lambda: client.count(name=self.name, consumer="c"), equals(0))

    def expect_gap(self, worker: Remote, *entries: int) -> Remote:
        """Expects a gap that covers exactly these of the entries `lost` and `kept`."""
        item: Remote = worker.take()
        equal(tuple(entry for entry in (self.lost, self.kept) if item.gap[0] <= entry <= item.gap[1]), entries)
        return item

    def expect_stop(self, client: Remote) -> None:
        with fails("retention_gap"):
            self.process(client).take()


def consumers(bed: Testbed, name: str) -> list[Consumer]:
    """Returns a consumer with a node's cursor, and one with an instance's. In Python, two more use asyncio."""
    forms = (None, True) if bed.language == "Python" else (None,)
    options: list[dict[str, object]] = [{"instance": instance, "asynchronous": form} for instance in (None, "one") for form in forms]
    return [Consumer(bed, f"journals.{name}_{number}", one) for number, one in enumerate(options)]


@scenario("Journals", "A gap is reported until its handler has returned, and only its range is passed")
def handled_gap(bed: Testbed) -> None:
    for consumer in consumers(bed, "handled"):
        crashing = bed.spawn()
        consumer.expect_gap(consumer.process(consumer.connect(crashing), on_gap=True), consumer.lost)
        crashing.kill()

        client = consumer.connect()
        worker = consumer.process(client, on_gap=True)
        handling = consumer.expect_gap(worker, consumer.lost)
        consumer.expire_and_append("last")
        handling.finish(outcome="done")
        consumer.expect_gap(worker, consumer.kept).finish(outcome="done")
        consumer.expect_batch(client, worker, "last")


@scenario("Journals", "After a gap has stopped a consumer, only the same client continues past it")
def stopping_gap(bed: Testbed) -> None:
    for consumer in consumers(bed, "stopping"):
        closing = consumer.connect()
        consumer.expect_stop(closing)
        closing.close()

        client = consumer.connect()
        consumer.expect_stop(client)
        consumer.expire_and_append("last")
        consumer.expect_stop(client)  # The client has not reported the second loss yet.
        consumer.expect_batch(client, consumer.process(client), "last")


@scenario("Journals", "Over TCP, only a named instance or a client without sessions can process a journal")
def unnamed_client(bed: Testbed) -> None:
    cursor = {"name": "journals.unnamed", "consumer": "c"}
    remote = bed.connect(tcp=True)
    mixed = bed.connect(addresses=[str(bed.folder / "a"), f"http://127.0.0.1:{bed.ports['b']}"], token=bed.token)
    remote.append(name=cursor["name"], message="1")
    for client in (remote, mixed):
        with fails("bad_argument", naming="COTERIE_INSTANCE"):
            client.process(limit=1, **cursor)
    equal((remote.peek(**cursor), remote.count(**cursor)), (["1"], 1))
    for client in (bed.connect(tcp=True, instance="remote"), bed.connect(tcp=True, sessions=False, session_ttl=None)):
        batch = client.process(limit=1, **cursor).take()
        equal(batch.messages, ["1"])
        batch.finish(outcome="done")


@scenario("Journals", "A batch of another length under a known key fails with the stored ids")
def other_batch(bed: Testbed) -> None:
    name, client = "journals.outbox", bed.connect()
    ids = client.append_all(name=name, messages=["1", "2"], key="k")
    equal(client.append_all(name=name, messages=["1", "2"], key="k"), ids)
    for messages in (["1"], ["1", "2", "3"]):
        equal(client.append_all(name=name, messages=messages, key="k"), {"duplicate_of": ids[0], "ids": ids})
    equal(client.read(name=name, after=0), ["1", "2"])
