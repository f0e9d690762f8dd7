#!/usr/bin/env python3
"""What people see on the page of a node, in a headless Chromium.

usage: web_page.py [ADDRESS | --timing]
With a node's API and a read token, as http://127.0.0.1:7420/#token=TOKEN, its page is checked against what it says of its cluster;
without, the page is shown invented clusters, with all that can happen to them.
With --timing, it shows a real cluster that loses its leader. A pause would change the leader, and cause errors in the console.
"""

import json
import os
import pathlib
import sys
import time
import urllib.parse
import urllib.request

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parent / "page"))
os.environ.setdefault("COTERIE", "coterie")  # no node is started here

import browser  # noqa: E402
import mock  # noqa: E402
from nodes import TIMEOUT, TIMING, check, cluster, eventually, finish, same, workspace  # noqa: E402
from operator_ui import operator_ui  # noqa: E402
from ports import free_ports  # noqa: E402


def text(b, where):
    return " ".join((b.run(f"document.querySelector({json.dumps(where)})?.innerText") or "").replace("\u202f", " ").split())


def rows(b, section):
    """First cell -> all cells."""
    found = b.run(f"[...document.querySelectorAll('#{section} tbody tr')].map(r => [...r.cells].map(c => c.innerText.replaceAll('\\u202f', ' ').trim()))")
    return {r[0]: r for r in found}


def targets(b: browser.browser, where: str) -> list[str]:
    """Returns the targets of the links in the elements that a selector matches."""
    return b.run(f"[...document.querySelectorAll({json.dumps(where + ' a')})].map(a => a.hash)")


def show(b, address, width=1400, height=900):
    """Opens the page and waits for its first document."""
    b.look(width, height)
    b.open(address)
    return eventually(lambda: b.run("document.querySelectorAll('#members tbody tr').length"))


def press(b, words):
    b.run(f"[...document.querySelectorAll('button')].find(b => b.textContent.startsWith({json.dumps(words)})).click()")


def any_cluster(b, address, what):
    """What holds for each cluster, invented or not."""
    check(f"{what}: the page shows members", show(b, address))
    token = address.partition("#token=")[2]
    request = urllib.request.Request(urllib.parse.urljoin(address, "v1/cluster"), headers={"Authorization": f"Bearer {token}"})
    with urllib.request.urlopen(request, timeout=TIMEOUT) as answer:
        said = json.load(answer)
    names = {" ".join(m["name"].replace("\u202e", r"\u202e").split()) for m in said["members"]}
    shown = {" ".join(n.split()) for n in rows(b, "members")}
    check(f"{what}: it shows those that the node knows", shown == names if len(names) <= 16 else len(shown) == 16 and shown < names, shown ^ names)
    check(f"{what}: each section has its heading", b.run("[...document.querySelectorAll('h2')].map(h => h.textContent)") ==
          ["Members", "Events", "Jobs", "Queues", "Locks", "Journals", "Caches", "Instances", "Quotas"], text(b, "main"))
    for width in (1400, 800, 390, 320):
        b.look(width)
        over = b.run("document.documentElement.scrollWidth - document.documentElement.clientWidth")
        check(f"{what}: nothing is wider than {width} pixels", over <= 0, over)
    outside = b.run("performance.getEntriesByType('resource').map(r => r.name).filter(n => !n.startsWith(location.origin))")
    check(f"{what}: nothing comes from elsewhere", outside == [], outside)
    check(f"{what}: the browser has nothing to complain about", b.complaints() == [], b.complaints())


def calm(b, at):
    show(b, f"{at}/calm/")
    check("a calm cluster is called so", text(b, "#verdict") == "All 5 members are alive", text(b, "#verdict"))
    check("a busy queue and an empty one without workers need no attention", not b.run("document.querySelector('#warnings').checkVisibility()"))
    members = rows(b, "members")
    check("the leader is marked, alone", [n for n, r in members.items() if "leader" in r] == ["b"], members)
    check("round trips have a unit", members["c"][4].endswith(" ms") and members["a"][4] == "this node", members)
    b.look(1200)
    room = b.run("document.querySelector('#members tbody th').getBoundingClientRect().width")
    check("names of nodes have room on a small screen", room > 90, room)
    b.look(1400)
    jobs = rows(b, "jobs")
    check("each job has its row", len(jobs) == 9 and jobs["shop.mail.queue"][1] == "every 60 s" and jobs["shop.mail.queue"][5].startswith(("in ", "now")), jobs)
    marks = b.run("""Object.fromEntries([...document.querySelectorAll('#jobs tbody tr')].map(r => {
        const x = s => [...r.querySelectorAll(s)].map(m => m.getBoundingClientRect().left);
        return [r.cells[0].innerText, {past: x('.success, .failed'), now: x('.now')[0], next: x('.next')}]}))""")["shop.mail.queue"]
    check("past runs stand before the line of now, the next ones behind it", len(marks["past"]) >= 9 and len(marks["next"]) >= 4
          and max(marks["past"]) <= marks["now"] <= min(marks["next"]) + 1, marks)
    check("locks have their holder and waiters", rows(b, "locks")["shop.deploy"][1:] == ["b", "deploy 2026.51", "8 840", "14 s", "3"], rows(b, "locks"))
    check("journals have each node's lag", rows(b, "journals")["shop.orders"][3:] == ["0", "0", "0", "12", "0"], rows(b, "journals"))
    consumers = b.run("[...document.querySelectorAll('.consumers tbody tr')].map(r => [...r.cells].slice(0, 4).map(c => c.innerText.trim()))")
    check("named consumers and instances have their lag, the oldest first",
          consumers == [["shop.audit", "mail", "a", "7 (gap)"], ["shop.audit", "index", "store/web-1", "~40"]], consumers)
    check("instances have their state and what they hold",
          rows(b, "instances")["store/web-1"][1:] == ["active", "10.0.1.1:8080", "zone=eu-1", "shop.deploy", "4", "1"], rows(b, "instances"))
    quotas = [["keys of the key-value store", "1 700 000", "2 000 000", "85%"], ["bytes of values of the key-value store", "512 MiB", "8 GiB", "6%"]]
    check("quotas have their usage and maximum", list(rows(b, "quotas").values()) == quotas, rows(b, "quotas"))
    check("caches have what each node got and sent", rows(b, "caches")["prices"][1] == "911 / 8", rows(b, "caches"))
    press(b, "By node")
    check("the timeline can have a row for each node", list(rows(b, "jobs")) == list("abcde"), rows(b, "jobs"))
    press(b, "Show the last")
    check("runs can be read as a table", b.run("document.querySelectorAll('#jobs table').length") == 2
          and b.run("document.querySelectorAll('#jobs table')[1].tBodies[0].rows.length") > 100)


def attention(b: browser.browser, at: str) -> None:
    ui = operator_ui(b)
    for width, height in ((1280, 720), (375, 667)):
        show(b, f"{at}/troubled/", width, height)
        bottom = b.run("document.querySelector('#warnings').getBoundingClientRect().bottom")
        check(f"the attention list is on the first screen of {width}x{height} pixels", 0 < bottom <= height, bottom)
    ui.shows("the headline is the first condition", "#verdict:has(.warn)", ["the queue shop.hooks has 3 dead letters"])
    check("the next line counts them", text(b, "#more").startswith("8 conditions need attention."), text(b, "#more"))
    ui.shows("the list has the node's conditions, and is bounded", "#warnings li", [
        "the queue shop.hooks has 3 dead letters; and 30 more: retry them. Open shop.hooks, tenant-0.payments Show 29 more",
        "the last run of a job did not succeed: see its history. Open shop.report.daily", "Show 6 more"])
    ui.click("Show 6 more", "#warnings")
    same("the conditions link to their views", targets(b, "#warnings"), [
        "#/queue/shop.hooks?state=dead", "#/queue/tenant-0.payments?state=dead", "#/job/shop.report.daily", "#/queue/shop.mail"])
    b.look(1400)
    queues = rows(b, "queues")
    check("queues have their length, age, workers and what is aside",
          any(row[1:] == ["1 240", "1 200", "3 min", "8 of 8", "42", "7", "3"] for name, row in queues.items() if name.startswith("shop.hooks"))
          and any(row[4] == "no worker" for name, row in queues.items() if name.startswith("shop.thumbnails")), queues)
    press(b, "Show the last")
    for what, where in (("lock", "#locks"), ("job", "#jobs .lanes"), ("run", "#jobs table:not(.lanes)")):
        same(f"a {what} links to its instance", [t for t in targets(b, where) if t.startswith("#/instance/")], ["#/instance/store%2Fweb-1"])


def widths(b: browser.browser, server: mock.mock) -> None:
    """The widths are those on each side of the style sheets' breakpoints, and of the ranges between them."""
    headline = "the queue shop.invoices.for.the.northern.region has an entry that has been ready for 190 s"
    server.document = {**mock.calm(time.time(), server.start), "caller_role": "operate", "conditions": [mock.condition("queue_slow", headline, "wait")]}
    show(b, f"{server.address}/given/")
    same("a long headline is not cut", text(b, "#verdict"), headline)
    for width in (320, 700, 701, 770, 900, 901, 1101, 1160, 1279, 1280, 1351):
        b.look(width)
        same(f"names have room and the timeline's labels are apart at {width} pixels", b.run("""{
            const all = selector => [...document.querySelectorAll(selector)], box = e => e.getBoundingClientRect();
            [...all('.rows tbody th').filter(e => box(e).width < 100),
             ...all('.tick').filter((e, i, ticks) => i > 0 && box(ticks[i - 1]).right + 4 > box(e).left)].map(e => e.innerText) }"""), [])
        same(f"the navigation bar shows every link, and covers no heading that it leads to, at {width} pixels", b.run("""{
            const box = selector => document.querySelector(selector).getBoundingClientRect(), nav = document.querySelector('.bar nav');
            document.querySelector('#jobs').scrollIntoView();
            [nav.scrollWidth > nav.clientWidth, box('#jobs h2').top < box('.bar').bottom] }"""), [False, False])


def scrolling(b: browser.browser, server: mock.mock) -> None:
    ui = operator_ui(b)
    server.document = mock.calm(time.time(), server.start)
    b.open("about:blank")
    show(b, f"{server.address}/given/#queues", 1400, 500)
    top = b.run("document.querySelector('#queues').getBoundingClientRect().top")
    check("a link to a section leads there once it has loaded", 0 < top < 100, top)
    place = b.run("scrollBy(0, 150), scrollY")
    eventually(lambda: b.run("history.state?.top") == place)
    ui.reload()
    check("a reload returns to the same place", eventually(lambda: b.run("scrollY") == place))
    ui.go("/unknown")
    ui.shows("a view replaces the overview", "#view", "There is no such view")
    b.run("history.back()")
    check("going back returns to the same place", eventually(lambda: b.run("scrollY") == place))


def restarted(b: browser.browser, server: mock.mock) -> None:
    """A node that restarts repeats events with other indexes, and learns of a leader that was elected long ago."""
    ui, now = operator_ui(b), time.time()

    def report(boot: int, *events: dict[str, str]) -> None:
        numbered = [{"index": i + 1, "time": mock.text(now - 60 + 10 * boot + i), **e} for i, e in enumerate(events)]
        server.document = {**mock.calm(now, server.start), "boot": boot, "events": numbered}
    failed, leader = {"kind": "member.failed", "node": "c"}, {"kind": "leader.changed", "leader": "b", "term": "4"}
    report(1, {**leader, "leader": "c", "term": "3"}, leader, failed)
    show(b, f"{server.address}/given/")
    check("an election that the node saw has its time", "term 4, for " in text(b, "#facts"), text(b, "#facts"))
    report(2, failed, leader)
    ui.shows("after a restart, each event is listed once", "#events li div", ["b is the leader in term 4", "c failed"])
    check("the restart is not shown as an election", "term 4 " in text(b, "#facts") and not ui.texts(".lane .flag"), text(b, "#facts"))


def killed(b, server):
    server.start = time.time()
    show(b, f"{server.address}/killed/")
    check("after a kill the first line says who is gone", text(b, "#verdict") == "b cannot be reached", text(b, "#verdict"))
    check("so does the title", "b cannot be reached" in b.run("document.title"), b.run("document.title"))
    check("and the next one who leads since when", "d was elected at " in text(b, "#more"), text(b, "#more"))
    check("its row says so", "unreachable" in rows(b, "members")["b"], rows(b, "members"))
    events = text(b, "#events")
    check("events tell how it went, the last one first", 0 < events.find("Session of b expired") < events.find("b is unreachable")
          < events.find("d is the leader in term 5") < events.find("No leader"), events)
    check("what the dead node said of its journals has an age", " s ago" in text(b, "#journals thead"), text(b, "#journals thead"))
    show(b, f"{server.address}/no_quorum/")
    check("without a majority the first line says that", text(b, "#verdict") == "no contact with a majority of the voters", text(b, "#verdict"))
    check("warnings are shown with their remedy", "reconnect the other voters" in text(b, "#warnings"), text(b, "#warnings"))


def broken_links(b: browser.browser, at: str) -> None:
    show(b, f"{at}/calm/")
    check("a healthy cluster has no list of broken links", "Broken links" not in text(b, "#members"), text(b, "#members"))
    show(b, f"{at}/broken_links/")
    check("the headline names the broken links", text(b, "#verdict") == "UDP from a, b, c, d to e is blocked", text(b, "#verdict"))
    check("each member's lag is shown", [r[5] for r in rows(b, "members").values()] == ["0", "0", "0", "0", "12 840"], rows(b, "members"))
    links = text(b, ".links")
    check("the first links are listed", links.startswith("Broken links UDP between a and b is blocked UDP from a to e") and "e to d" not in links, links)
    press(b, "Show 1 more")
    check("the other links are listed on request", eventually(lambda: "UDP from e to d is blocked" in text(b, ".links")))


def stopped_member(b: browser.browser, server: mock.mock) -> None:
    server.document = mock.calm(time.time(), server.start)
    server.document["members"][3].update(state="unreachable", stopped=True)
    server.document["members"][4].update(state="unreachable", stopped=False)
    show(b, f"{server.address}/given/")
    same("a stopped member is told from an unreachable one", [rows(b, "members")[name][1] for name in "de"], ["stopped", "unreachable"])
    same("only the latter is red", b.run("[...document.querySelectorAll('#members tr:has(.bad)')].map(r => r.cells[0].innerText.trim())"), ["e"])


def silent(b, server):
    """The node of the page itself goes, and comes back."""
    show(b, f"{server.address}/calm/")
    server.silent = True
    check("a node that is gone is named", eventually(lambda: text(b, "#verdict") == "a is not responding"))
    check("with the time of its last word", text(b, "#more").startswith("Since ") and "no connection" in text(b, "#more"), text(b, "#more"))
    check("what it said stays, in grey", len(rows(b, "members")) == 5 and "grayscale" in b.run("getComputedStyle(document.querySelector('main')).filter"))
    b.run("scrollTo(0, 1e6)")
    check("the bottom of the page says so too", text(b, "#outdated").startswith("a has not responded for ")
          and b.run("document.querySelector('#outdated').getBoundingClientRect().top") > 0, text(b, "#outdated"))
    asked = server.asked
    check("it is asked again", eventually(lambda: server.asked > asked + 1))
    server.silent = False
    check("and shown when it is back", eventually(lambda: text(b, "#verdict") == "All 5 members are alive"))
    b.run("Object.defineProperty(document, 'hidden', {get: () => true, configurable: true}); document.dispatchEvent(new Event('visibilitychange'))")
    asked = server.asked
    b.run("new Promise(done => setTimeout(done, 3000))")
    check("a page that nobody sees asks nothing", server.asked <= asked + 1, server.asked - asked)  # one may have been under way
    asked = server.asked
    b.run("delete document.hidden; document.dispatchEvent(new Event('visibilitychange'))")
    check("until it is looked at", eventually(lambda: server.asked > asked))


def much_and_nothing(b, at):
    show(b, f"{at}/many/")
    jobs = text(b, "#jobs")
    check("of 100 000 jobs the page says how many it shows, and what lists all", "100 000 jobs" in jobs and "200 of 100 000" in jobs and "coterie job list" in jobs, jobs)
    press(b, "By job")
    check("it shows few at first", len(rows(b, "jobs")) == 12, len(rows(b, "jobs")))
    press(b, "Show 188 more")
    check("and all that it has when asked", len(rows(b, "jobs")) == 200, len(rows(b, "jobs")))
    show(b, f"{at}/empty/")
    check("a node without a cluster says so", text(b, "#verdict") == "1 of 3 seeds are responding", text(b, "#verdict"))
    check("empty sections say how to begin", "coterie job add" in text(b, "#jobs") and "coterie lock exec" in text(b, "#locks"), text(b, "main"))


def hostile(b, at):
    show(b, f"{at}/hostile/")
    evil = mock.EVIL
    for section in ("members", "jobs", "queues", "locks", "journals", "caches", "quotas"):
        check(f"markup as a name is text in {section}", evil in rows(b, section), list(rows(b, section)))
    check("markup is text in instances", rows(b, "instances")["store/web-1"][4] == evil, rows(b, "instances"))
    check("as a tag, too", any(evil in r[8] for r in rows(b, "members").values()), rows(b, "members"))
    check("markup is text in the attention list", f"{evil}: {evil}. Open {evil}" in text(b, "#warnings"), text(b, "#warnings"))
    check("markup is text in broken links", evil in text(b, ".links"), text(b, "#members"))
    check("and as the kind of an event", (press(b, "All"), evil in text(b, "#events"))[1], text(b, "#events"))
    made = b.run("[...document.querySelectorAll('img, iframe, script:not(body > script), [onerror]')].length")
    check("no element came of it, and nothing ran", made == 0 and b.run("document.title") != "broken", made)


def incomplete(b, server):
    """Parts that are missing, null or new."""
    whole = mock.calm(time.time(), server.start)
    items = {"members": [{"name": "a"}], "jobs": {"total": 1, "shown": [{"id": "j"}]}, "runs": [{"job": "j"}], "locks": {"total": 1, "shown": [{"name": "l"}]},
             "journals": {"total": 1, "shown": [{"name": "q", "nodes": [{"node": "a"}]}]}, "caches": {"total": 1, "shown": [{"name": "c"}]}, "events": [{"kind": "new.kind", "what": "ever"}]}
    items["queues"] = {"total": 1, "shown": [{"name": "w"}]}
    documents = {"nothing": {}, "items with nothing but a name": {**whole, **items}, "new parts": {**whole, "new": {"x": [1]}}}
    show(b, f"{server.address}/calm/")
    # One script draws every document on an emptied page, because loading the page for each would take a minute.
    wrong = b.run(f"{{ const whole = {json.dumps(whole)}, documents = {json.dumps(documents)};" + """
        for (const key in whole) for (const value of [undefined, null]) documents[`${key} is ${value}`] = {...whole, [key]: value};
        Object.entries(documents).flatMap(([what, d]) => {
          resetState();
          Object.assign(choice, {rows: '', span: 0});
          for (const section of document.querySelectorAll('section')) section.replaceChildren();
          try { remember(d); draw(); } catch (e) { return `${what}: ${e}`; }
          return document.querySelectorAll('h2').length === 9 ? [] : what;
        }) }""") + b.complaints()
    check("a document with missing or new parts is shown", not wrong, wrong)
    server.document = None
    b.open(f"{server.address}/given/")
    check("an answer that is none is named", eventually(lambda: "not a valid cluster status" in text(b, "#more")))
    server.document = whole
    check("until there is one", eventually(lambda: text(b, "#verdict") == "All 5 members are alive"))


def keyboard(b, at):
    show(b, f"{at}/calm/")
    focus = "document.activeElement.textContent"
    b.press("Tab")
    check("the first stop of the keyboard leads past the top", b.run(focus) == "Skip to members", b.run(focus))
    seen = []
    while len(seen) < 30 and (not seen or seen[-1] != "By node"):
        b.press("Tab")
        seen.append(b.run(focus))
    check("sections and buttons are reached in their order", seen[:8] == ["Members", "Events", "Jobs", "Queues", "Locks", "Journals", "Caches", "Instances"]
          and seen[-1] == "By node", seen)
    check("what is chosen can be heard", b.run("[...document.querySelectorAll('#jobs [role=group] button')].map(b => b.ariaPressed)").count("false") == 6)
    check("one sees where one is", b.run("getComputedStyle(document.activeElement).outlineStyle") == "solid")
    b.press("Enter")
    check("Enter presses a button", eventually(lambda: "a" in rows(b, "jobs")))
    clock = text(b, "#clock")
    eventually(lambda: text(b, "#clock") != clock)
    check("the focus stays when news come", b.run(focus) == "By node", b.run(focus))


def actions(b, server):
    """An action applies to the job that the user aimed at, however the list changes meanwhile."""
    whole = mock.calm(time.time(), server.start)
    ids = [f"shop.reports.monthly.invoices.for.the.tenant-{i}" for i in range(30)]

    def report(jobs):
        server.document = {**whole, "caller_role": "write", "jobs": {"total": len(jobs), "shown": [{"id": j} for j in jobs]}}
        return lambda: b.run("said?.jobs.shown.map(j => j.id)") == jobs

    def mouse(*kinds, **at):
        for kind in kinds:
            b.call("Input.dispatchMouseEvent", type=kind, button="none" if kind == "mouseMoved" else "left", clickCount=1, **at)

    def shown():
        return b.run("[...document.querySelectorAll('[data-act=Pause]')].map(b => b.dataset.of)")
    report(ids)
    show(b, f"{server.address}/given/")
    check("long job names are shown in full", b.run("[...document.querySelectorAll('#jobs th .name')].every(n => n.scrollWidth <= n.clientWidth)"))
    b.run("window.paused = []; window.asked = []; actions.Pause = async n => paused.push(n); window.confirm = text => !asked.push(text)")
    place = b.run("""{ const e = document.querySelector('[data-act=Pause]'); e.scrollIntoView({block: 'center'});
        const r = e.getBoundingClientRect(); ({x: r.x + r.width / 2, y: r.y + r.height / 2}) }""")
    mouse("mouseMoved", **place)
    check("rows keep their order under the pointer", eventually(report(ids[::-1])) and shown() == ids[:12], shown())
    mouse("mousePressed", "mouseReleased", **place)
    check("a click pauses the intended job", b.run("[paused, asked]") == [ids[:1], []], b.run("[paused, asked]"))
    eventually(report(ids[:0:-1]))
    mouse("mousePressed", "mouseReleased", **place)
    check("a job that replaces a removed one needs a confirmation",
          b.run("[paused, asked]") == [ids[:1], [f"The rows have moved. Pause: {ids[1]}?"]], b.run("[paused, asked]"))
    mouse("mouseMoved", x=0, y=0)
    check("rows change again when the pointer leaves", eventually(lambda: set(shown()) == set(ids[-12:])))
    b.press("Tab")
    focused = b.run("document.activeElement.dataset.of")
    check("the keyboard focus stays with its job", focused and eventually(report(ids)) and b.run("document.activeElement.dataset.of") == focused, focused)


def a_real_one(b):
    """Five nodes; the leader is killed while somebody looks at another one's page."""
    with workspace() as folder:
        c = cluster(folder, "abcde")
        try:
            api = dict(zip("abcde", free_ports(5)))
            for n in "abcde":
                c.start(n, "--api", f"127.0.0.1:{api[n]}")
            check("five nodes form a cluster", c.wait(5))
            leader = eventually(c.leader)
            seen_by, other, *_ = [n for n in "abcde" if n != leader]
            for node, entries in ((other, 2), (leader, 1)):
                c.must(node, "journal", "append", "shop.orders", "order", "-", text="1\n2\n3\n")
                c.must(node, "journal", "process", "shop.orders", "--max", str(entries), "--", "cat")
            token = c.must(seen_by, "token", "add", "viewer", "--role", "read").strip()
            at = f"http://127.0.0.1:{api[seen_by]}/#token={token}"
            any_cluster(b, at, "a real cluster")
            show(b, at)
            check("it is well", eventually(lambda: text(b, "#verdict") == "All 5 members are alive"))
            check("another node's lag is shown", eventually(lambda: "4" in rows(b, "journals").get("shop.orders", [])))
            c.kill(leader)
            check("a kill is seen on the page", eventually(lambda: text(b, "#verdict") == f"{leader} cannot be reached"))
            check("with the new leader", eventually(lambda: (new := c.leader()) not in (None, leader)
                                                    and text(b, "#more").split("attention. ")[-1].startswith(f"{new} ")))
        finally:
            c.end()


def main():
    with browser.start_or_skip() as b:
        if TIMING:
            a_real_one(b)
            return finish()
        if len(sys.argv) > 1:
            any_cluster(b, sys.argv[1], "this cluster")
            return finish()
        size = len(mock.page())
        check("the page has less than 120 KB", size < 120_000, size)
        server = mock.mock()
        for name in mock.CLUSTERS:
            any_cluster(b, f"{server.address}/{name}/", name)
        calm(b, server.address)
        attention(b, server.address)
        widths(b, server)
        scrolling(b, server)
        restarted(b, server)
        killed(b, server)
        broken_links(b, server.address)
        stopped_member(b, server)
        silent(b, server)
        much_and_nothing(b, server.address)
        hostile(b, server.address)
        incomplete(b, server)
        keyboard(b, server.address)
        actions(b, server)
    return finish()


if __name__ == "__main__":
    main()
