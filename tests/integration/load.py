"""Work that goes on while a test replaces nodes or their keys."""

import threading

from nodes import TIMEOUT, check, eventually


class load(threading.Thread):
    """Appends and takes a lock by any node that is there, and remembers what was acknowledged."""

    def __init__(self, c):
        super().__init__(daemon=True)
        self.c, self.over, self.away, self.names = c, threading.Event(), None, list("abc")
        self.appended, self.refused, self.fences = [], [], []
        self.at, self.moved = None, threading.Condition()
        self.passive = None  # a node that gets no locks

    def avoid(self, name):
        """As a load balancer does: no call goes there any more, and those under way have ended. Calls to the others go on."""
        with self.moved:
            self.away = name
            assert self.moved.wait_for(lambda: self.at != name, TIMEOUT), f"a call to {name} has not ended"

    def ask(self, *words):
        status, out, err = self.c.run(self.at, *words)
        if status != 0:
            self.refused.append((self.at, words[0], status, err))
        return out if status == 0 else None

    def run(self):
        for i in range(1_000_000):
            if self.over.is_set():
                return
            with self.moved:
                there = [n for n in self.names if n != self.away]
                self.at = there[i % len(there)]
                self.moved.notify_all()
            if self.ask("journal", "append", "orders", "t", f"m{i}"):
                self.appended.append(f"m{i}")
            if self.at == self.passive:
                continue
            if fence := self.ask("lock", "exec", "one", "--", "sh", "-c", "echo $COTERIE_FENCE"):
                self.fences.append(int(fence))

    def settle(self):
        """Ends it. Nothing was refused, and every node has all that was acknowledged, in one order."""
        check("the work went on to the end", self.is_alive())
        self.over.set()
        self.join()
        check(f"none of {len(self.appended)} appends and {len(self.fences)} locks failed", not self.refused, self.refused[:3])
        check("fences rose", self.fences and self.fences == sorted(set(self.fences)), self.fences[-20:])
        for n in self.names:
            seen = eventually(lambda: messages(self.c, n), set(self.appended).issubset)
            check(f"{n} has every acknowledged append, in one order", seen and seen == messages(self.c, self.names[0]), n)


def messages(c, name):
    return [e["message"] for e in c.json(name, "journal", "peek", "orders", "--max", "10000") or []]
