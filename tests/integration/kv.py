#!/usr/bin/env python3
"""The register by the command, on three nodes: values, conditions, locks, lists, watches, and what ends with its node.

usage: COTERIE=path/to/coterie kv.py
"""

import json
import pathlib
import subprocess

from nodes import check, cluster, eventually, finish, workspace


def values(c):
    first = c.run("a", "kv", "put", "shop/open", "yes")
    check("a value is put, and has a revision", first[0] == 0 and first[1].strip().isdigit(), first)
    check("every node reads it", all(c.run(n, "kv", "get", "shop/open")[1] == "yes" for n in "abc"))
    there = c.json("b", "kv", "get", "shop/open")
    check("with its revision", there == {"key": "shop/open", "value": "yes", "revision": int(first[1]), "size": 3, "node": None}, there)
    wrong = c.run("b", "kv", "put", "shop/open", "no", "--if-revision", "999")
    check("another revision is refused, and which it has is said", wrong[0] == 6 and f"has revision {first[1].strip()}, not 999" in wrong[2], wrong)
    check("the right one is not", c.run("c", "kv", "put", "shop/open", "no", "--if-revision", first[1].strip())[0] == 0)
    check("0 is for what is not there", c.run("a", "kv", "put", "shop/open", "x", "--if-revision", "0")[0] == 6)
    c.must("a", "kv", "put", "shop/text", "-", text="two\nlines\n")
    check("standard input is taken as it is", c.run("c", "kv", "get", "shop/text")[1] == "two\nlines\n")
    none = c.run("a", "kv", "get", "nothing")
    check("a key that is not there is named", none[0] == 1 and "no key 'nothing'" in none[2], none)
    large = c.run("a", "kv", "put", "large", "-", text="x" * 1_048_577)
    check("a value that is too long is refused with the limit", large[0] == 1 and "1048576" in large[2], large)
    bad = c.run("a", "kv", "put", "a\nb", "x")
    check("so is a key that can't be", bad[0] != 0 and "printable" in bad[2], bad)


def lists(c):
    all_ = c.json("a", "kv", "list", "shop/", "--values")
    check("a list is by key", [e["key"] for e in all_["entries"]] == ["shop/open", "shop/text"] and all_["entries"][0]["value"] == "no", all_)
    shown = c.run("b", "kv", "list")[1]
    check("people get a table without values", "shop/text" in shown and "lines" not in shown, shown)
    stale = c.json("b", "kv", "list", "--stale")
    check("a stale one says as of when", stale["as_of"]["index"] > 0, stale)
    for keys in (range(600), range(600, 1200)):
        c.must("a", "kv", "txn", *(word for n in keys for word in ("--put", f"long/{n:04}", "x")))
    for options in ([], ["--values"], ["--stale"]):
        rest = c.json("a", "kv", "list", "long/", "--after", "long/0099", *options)
        check(f"a list with {options} has all of its pages",
              [e["key"] for e in rest["entries"]] == [f"long/{n:04}" for n in range(100, 1200)] and not rest["more"], len(rest["entries"]))
    c.must("a", "kv", "remove", "--prefix", "long/")


def watches(c):
    since = c.json("a", "kv", "list")["revision"]
    c.must("b", "kv", "put", "shop/new", "1")
    out = open(c.folder / "watch", "wb")
    watch = subprocess.Popen(c.command("a", "kv", "watch", "shop/", "--after", str(since), "--json"), stdout=out)
    c.must("c", "kv", "put", "elsewhere", "1")
    c.must("c", "kv", "remove", "shop/new")

    def seen():
        return [(e["what"], e["key"]) for e in map(json.loads, (c.folder / "watch").read_text().split("\n")[:-1])]

    check("a watch tells what came since, and what comes", eventually(lambda: seen() == [("put", "shop/new"), ("removed", "shop/new")]))
    watch.terminate()
    watch.wait()
    early = c.run("a", "kv", "watch", "--after", "999999")
    check("one that begins beyond the end is refused", early[0] == 1 and "read the values again" in early[2], early)


def guards(c):
    done = c.run("a", "lock", "exec", "desk", "--", "sh", "-c", f"{' '.join(c.command('b', 'kv', 'put', 'till', '7'))} --lock desk --fence $COTERIE_FENCE")
    check("the owner of a lock writes", done[0] == 0 and c.run("c", "kv", "get", "till")[1] == "7", done)
    before = c.must("a", "lock", "exec", "desk", "--", "sh", "-c", "echo $COTERIE_FENCE").strip()
    put = " ".join(c.command("b", "kv", "put", "till", "9", "--lock", "desk", "--fence", before))
    during = c.run("a", "lock", "exec", "desk", "--", "sh", "-c", put)
    check("the owner before is refused while the next one has it", during[0] != 0 and "not held by fence " + before in during[2], during)
    late = c.run("a", "kv", "put", "till", "8", "--lock", "desk", "--fence", "1")
    check("an earlier one doesn't", late[0] != 0 and c.run("c", "kv", "get", "till")[1] == "7", late)


def steps(c: cluster) -> None:
    def kv(*words: str) -> tuple[int, str, str]:
        return c.run("b", "kv", *words)

    large = "".join(f"{n:08}" for n in range(131_072))
    c.must("b", "kv", "put", "large", "-", text=large)
    check("a value of 1 MiB comes back whole", c.run("c", "kv", "get", "large")[1] == large)
    c.must("b", "kv", "put", "invitation", "yes", "--ttl", "1h")
    check("it is said when a value ends", 3_500_000 < c.json("a", "kv", "get", "invitation")["ends_in_ms"] <= 3_601_000 and "EXPIRES IN" in kv("list")[1])
    check("touch takes the end away", kv("touch", "invitation", "--ttl", "never")[0] == 0 and "ends_in_ms" not in c.json("b", "kv", "get", "invitation"))
    c.must("b", "kv", "touch", "invitation", "--ttl", "50ms")
    check("or moves it", eventually(lambda: c.run("c", "kv", "get", "invitation")[0] == 1))
    check("what has ended can't be touched", "no key 'invitation'" in kv("touch", "invitation", "--ttl", "1h")[2])
    for ttl in ("soon", "0s"):
        wrong = kv("put", "k", "v", "--ttl", ttl)
        check(f"--ttl {ttl} is refused", wrong[0] == 2 and "a duration" in wrong[2], wrong)
    sums = [kv("add", "visits", *amount)[1] for amount in ((), ("41",), ("-50",))]
    check("a counter counts", sums == ["1\n", "42\n", "-8\n"], sums)
    check("only what is a number", "not an integer" in kv("add", "shop/open")[2])
    words = ["txn", "--if", "owner/a=b", "0", "--put", "owner/a=b", "17", "--put", "owner/c", "", "--add", "visits", "-2", "--remove", "large"]
    first, again = kv(*words), kv(*words)
    found = [(e["key"], e["value"], e["revision"]) for e in c.json("a", "kv", "list", "owner/", "--values")["entries"]]
    check("a step has one revision", found == [("owner/a=b", "17", int(first[1])), ("owner/c", "", int(first[1]))], (first, found))
    check("and is refused as a whole", again[0] == 6 and "owner/a=b has revision" in again[2] and kv("get", "visits")[1] == "-10", again)
    for line in ("--put o/k 1 --remove o/k", "--put a 1 --add o/k 1 --remove-prefix=o/", "--put o/k 1 --add o/k 1 --put o/k 2"):
        refused = kv("txn", *line.split())
        check(f"txn {line} is refused", refused[0] == 2 and "both change the key 'o/k'" in refused[2] and kv("get", "o/k")[0] == 1, refused)
    ordered = kv("txn", *"--add o 1 --put p o/k --remove-prefix o/ --remove o/k --put o/k 1 --put o/k 2 --add o/k 1 --add o/k 1".split())
    check("options for different keys can have any order", ordered[0] == 0 and kv("get", "o/k")[1] == "4", ordered)
    c.must("a", "kv", "txn", "--remove", "o", "--remove", "p", "--remove", "o/k")
    page = c.json("a", "kv", "list", "owner/", "--max", "1")
    rest = c.json("a", "kv", "list", "owner/", "--max", "1", "--after", page["entries"][0]["key"])
    check("a list comes in pages", page["more"] and not rest["more"] and rest["entries"][0]["key"] == "owner/c", (page, rest))
    check("keys go by their prefix", kv("remove", "--prefix", "owner/")[1] == "2 keys are removed\n" and kv("get", "owner/c")[0] == 1)
    check("never all by an empty one", [kv("remove", *w)[0] for w in (("--prefix", ""), (), ("k", "--prefix", "k"))] == [2, 2, 2])


def ends(c):
    # A node that stops during an election cannot close its session, which then has to expire.
    c.stop("c")
    c.start("c", "--session-ttl", "3s")
    entry = eventually(lambda: c.run("c", "kv", "put", "here/c", "1", "--ephemeral")[0] == 0 and c.json("a", "kv", "get", "here/c"))
    check("it is shown with whom a value ends", entry["node"] == "c", entry)
    c.stop("c")
    check("and is gone with that node", eventually(lambda: c.run("a", "kv", "get", "here/c")[0] == 1))
    c.start("c")
    c.wait(3, "c")
    check("the others are there still", c.run("c", "kv", "get", "till")[1] == "7")


def main():
    with workspace() as d:
        c = cluster(pathlib.Path(d))
        try:
            for n in "abc":
                c.start(n)
            c.all_ready()
            for part in (values, lists, watches, guards, steps, ends):
                part(c)
        finally:
            c.end()
    finish()


if __name__ == "__main__":
    main()
