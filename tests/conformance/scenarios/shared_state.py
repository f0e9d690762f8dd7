"""Consistent reads, typed settings and atomic files."""

import hashlib

from catalog import scenario
from expect import TIMEOUT, equal, equals, fails
from testbed import Testbed
from waiting import eventually

VIEWS_PER_NODE = 32


@scenario("Journals", "A reader can wait for all acknowledged entries")
def visibility(bed: Testbed) -> None:
    writer, readers, last = bed.connect(), [bed.connect(node) for node in "bc"], 0
    for number in range(20):
        reader, after, last = readers[number % 2], last, writer.append(name="visible", message=str(number))
        equal((reader.wait_visible(name="visible", timeout=TIMEOUT), reader.read(name="visible", after=after)), (True, [str(number)]))


@scenario("Key-value", "A snapshot has one revision, and frees its view")
def snapshots(bed: Testbed) -> None:
    client, puts = bed.connect(), {f"frozen/{number:04}": str(number) for number in range(1100)}
    client.put_many(puts=puts, ttl=600)
    snapshot = client.snapshot(prefix="frozen/")
    first = snapshot.next(count=1)
    client.put_many(puts={"frozen/1099": "changed", "frozen/added": ""}, ttl=600)
    client.remove(key="frozen/1098")
    equal(first + snapshot.next(count=2000), [[key, value] for key, value in puts.items()])
    for _ in range(VIEWS_PER_NODE + 1):
        abandoned = client.snapshot(prefix="frozen/")
        equal(abandoned.next(count=1), first)
        abandoned.close()


@scenario("Key-value", "A typed setting follows its key")
def settings(bed: Testbed) -> None:
    client = bed.connect()
    own, other = (one.config(name="settings/theme", initial="plain") for one in (client, bed.connect("b")))
    client.put(key="settings/theme.other", value="unrelated")
    equal((own.value(), other.value()), ("plain", "plain"))
    own.set_value(value="därk")
    equal((own.value(), client.get(key="settings/theme")), ("därk", "därk"))
    equal(bed.connect("c").config(name="settings/theme", initial="plain").value(), "därk")
    eventually(other.value, equals("därk"))
    own.close()
    client.remove(key="settings/theme")
    eventually(other.value, equals("plain"))


def framed(content: bytes) -> bytes:
    return b"coterie2" + len(content).to_bytes(8, "big") + hashlib.sha256(content).digest()[:16] + content


@scenario("Files", "Atomic files have one format, and damage is detected")
def atomic_files(bed: Testbed) -> None:
    client, folder, content = bed.connect(), bed.folder / "atomic", bytes(range(256)) * 300
    folder.mkdir()
    file = folder / "fïle"
    file.touch()
    file.chmod(0o640)
    for data in (b"", content):
        client.atomic_write(path=str(file), hex=data.hex())
        equal((file.read_bytes() == framed(data), file.stat().st_mode & 0o777, list(folder.iterdir())), (True, 0o640, [file]))
        file.write_bytes(framed(data[::-1]))
        assert client.atomic_read(path=str(file)) == data[::-1].hex()
    whole = framed(content)
    for damaged in (b"", content, whole[:20], whole[:-1], whole + b"\0", whole[:-1] + b"\0", whole[:8] + b"\x7f" + whole[9:]):
        file.write_bytes(damaged)
        with fails("bad_argument"):
            client.atomic_read(path=str(file))
    file.write_bytes(b"coterie1" + whole[8:])
    with fails("bad_argument", naming="C++"):
        client.atomic_read(path=str(file))
    with fails("not_found"):
        client.atomic_read(path=str(folder / "missing"))
    with fails("not_found"):
        client.atomic_write(path=str(folder / "missing/file"), hex="00")
