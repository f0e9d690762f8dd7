"""What nodes answered once (`facts.json` of a released version), and whether they still do.

`asked` has each question and its answer. A later version may say more, so other keys may have come, and:
`among`: other elements, too; `shape`: only names and types stay; `state`: it is of the whole cluster, so that a new one from its
snapshot answers the same; `gone`: there is none any more, for it ended with its node."""

import json

import nodes
from nodes import check, eventually


def same(now, then, among=False):
    if isinstance(then, dict):
        return isinstance(now, dict) and all(k in now and same(now[k], v) for k, v in then.items())
    if isinstance(then, list):
        if not isinstance(now, list):
            return False
        return all(any(same(n, t) for n in now) for t in then) if among else len(now) == len(then) and all(map(same, now, then))
    return type(now) is type(then) and now == then


def alike(now, then):
    """Names and types: null stands for any, and numbers are one type. Which counters there are says what happened."""
    if now is None or then is None:
        return True
    if isinstance(then, dict):
        return isinstance(now, dict) and all(k in now and (k == "counters" or alike(now[k], v)) for k, v in then.items())
    if isinstance(then, list):
        return isinstance(now, list) and (not then or all(any(alike(n, t) for t in then) for n in now))
    number = (int, float)
    return type(now) is type(then) or type(now) in number and type(then) in number


def words_of(fact):
    return fact.get("ask") or fact.get("text") or fact["gone"]


def look(c, fact, name):
    """Whether that node still answers so, and what it says."""
    places = {"@exe": nodes.COTERIE, "@node": str(c.folder / name / "control.sock")}
    words = [places.get(w, w) for w in words_of(fact)]
    status, out, err = c.run(name, *words, *([] if "text" in fact else ["--json"]))
    if "gone" in fact:
        return status == 1 and "no key" in err, out
    if status != 0:
        return False, (status, err)
    if "text" in fact:
        return out == fact["answer"], out
    now = json.loads(out)
    if words[:2] == ["journal", "consumers"] and not any("node" in row for row in fact["answer"]):
        # Releases before 2.0.0 listed only the node's own named consumers.
        now = [row for row in now if row["node"] == name and row["name"] != "-"]
    return alike(now, fact["answer"]) if fact.get("shape") else same(now, fact["answer"], fact.get("among", False)), now


def still_hold(c, what, facts, name=None):
    """By the node that was asked then, or by this one."""
    for fact in facts:
        check(f"{what}: {name or fact['node']} answers as before: {' '.join(words_of(fact)[:5])}",
              eventually(lambda: look(c, fact, name or fact["node"]), lambda seen: seen[0]))
