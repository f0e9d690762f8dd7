#!/usr/bin/env python3
"""The dashboard's detail views in Chromium, behind nginx with TLS and the configuration of docs/how-to/dashboard.md."""

import contextlib
import json
import pathlib
import re

from api import door
from nodes import check, cluster, eventually, finish, same, workspace
from page import browser, mock
from page.operator_ui import operator_ui
from page.tls_site import make_certificate, nginx
from ports import free_ports

MARKUP = mock.EVIL
ERROR = "550 mailbox unavailable"
IDS = ".entries tbody th"
RUNNER = f"[runner.report]\ncommand = {json.dumps(['sh', '-c', 'echo $0; echo disk full >&2; exit 3', MARKUP])}\n"


def add(api, queue, entries):
    response = api("POST", f"queue-batches/{queue}", json.dumps({"entries": entries}))
    assert response.status == 201, response.body
    return response.body["ids"]


def finish_one(api, queue, outcome, message):
    """Processes the next entry, and leaves the queue paused. Returns the entry's id."""
    with contextlib.closing(api("POST", f"work/queues/{queue}")) as worker:
        worker.line()
        delivery = worker.line()
        api.must("PATCH", f"queues/{queue}", {"paused": True})
        api.must("POST", "results", {"ticket": delivery["ticket"], "what": outcome, "message": message})
        eventually(lambda: api("GET", f"queues/{queue}").body["taken"] == 0)
    return delivery["entry"]["id"]


def failing_entry(ui, api):
    ids = []
    for start in range(0, 100_000, 1000):
        ids += add(api, "mail", [{"message": f'{{"order":{i}}}', "priority": 9 if i == 73_210 else 0} for i in range(start, start + 1000)])
    failing = str(ids[73_210])
    same("one of 100,000 entries fails", str(finish_one(api, "mail", "reject", ERROR)), failing)
    ui.click("mail", "#queues")
    ui.shows("the queue opens on its first page", IDS, [str(i) for i in ids[:25]])
    ui.click("Next page")
    ui.shows("the next page follows it", IDS, [str(i) for i in ids[25:50]])
    ui.shows("the chart has the backlog", "figcaption", "99 999 waiting 1 dead")
    ui.submit("[name=search]", "MAILBOX")
    ui.shows("a search finds the entry by its error", IDS, [failing])
    ui.browser.run("history.back()")
    ui.shows("going back restores the page", IDS, [str(i) for i in ids[25:50]])
    same("and the form", ui.browser.run("document.querySelector('[name=search]').value"), "")
    ui.click("With an error")
    ui.shows("the error filter finds it too", IDS, [failing])
    ui.click(failing)
    ui.shows("the entry has its error and message", "pre", [ERROR, '{ "order": 73210 }'])
    ui.click("Retry")
    ui.shows("a retry makes it ready, and keeps its history", "#view .tag", ["ready", "rejected"])
    ui.click("mail", "#view")
    ui.click("Set controls")
    api.must("PATCH", "queues/mail", {"max_concurrency": 7})
    ui.submit("[name=result_ttl_ms]", "3600")
    ui.shows("a control is set", ".properties", "Result TTL 1 h")
    same("a concurrent change to another control is kept", api("GET", "queues/mail").body["controls"]["max_concurrency"], 7)
    ui.click("Set controls")
    ui.submit("[name=on_failure]", "mail.failures")
    ui.shows("a failure target is set", ".properties", "Failure notices to mail.failures")
    api.must("PATCH", "queues/mail", {"on_failure": ""})
    api.must("DELETE", "queues/mail.failures")
    ui.click("Resume queue")
    same("the entry is delivered again", str(finish_one(api, "mail", "done", "sent")), failing)
    ui.submit("[name=id]", failing)
    ui.shows("its result is found by its id", "pre.result", ["sent"])


def bulk_actions(ui, api):
    ui.go("/queue/mail?state=ready")
    ui.shows("the ready entries are listed", "table.entries", "ready")
    ui.browser.run("document.querySelector('form.filter [name=group]').value = 'typed'")
    ui.click("Purge all matching")
    ui.shows("a filter that was not applied prevents a purge", "#done", "press Apply first")
    ui.browser.run("document.querySelector('form.filter [name=group]').value = ''")
    ui.click("Purge all matching")
    ui.shows("a purge states its scope", "dialog", "Purge 99 999 entries of mail in the state ready?")
    ui.confirm("mai")
    ui.shows("a wrong name does not confirm it", "dialog :disabled", ["Purge 99 999 entries"])
    ui.browser.press("Escape")
    ui.shows("Escape closes the dialog", "dialog", [])
    same("nothing was purged", api("GET", "queues/mail").body["length"], 99_999)
    ui.click("Purge all matching")
    ui.browser.run("""new MutationObserver((_, observer) => {
        if (document.querySelector('progress')?.value > 0) { observer.disconnect(); document.getElementById('stop').click(); }
    }).observe(document.getElementById('progress'), {subtree: true, attributes: true})""")
    ui.confirm("mail")
    ui.shows("a purge shows its progress and can be stopped", "#done", "Stopped: ")
    same("its count is exact", int(re.sub(r"\D", "", ui.texts("#done")[0])), 99_999 - api("GET", "queues/mail").body["length"])
    for _ in range(3):
        add(api, "later", [{"message": "x", "type": "ab"[i % 2], "delay_ms": 3_600_000} for i in range(1000)])
    ui.go("/queue/later?type=a")
    ui.click("Retry all matching")
    ui.shows("a filter's entries are counted on all pages", "dialog", "Retry 1 500 entries of later in the state dead or delayed with the type “a”?")
    ui.click("Retry 1 500 entries", "dialog")
    ui.shows("a bulk retry covers every page of the filter", "#done", ["1 500 entries of later will be retried"])
    ui.go("/queue/later?state=delayed")
    ui.click("Cancel all matching")
    ui.shows("a bulk cancel asks", "dialog", "Cancel 1 500 entries")
    add(api, "later", [{"message": "newer", "delay_ms": 3_600_000}])
    ui.confirm("later")
    ui.shows("a bulk cancel covers every page", "#done", "1 500 entries of later cancelled")
    ui.shows("it leaves other states and newer entries alone", ".tabs", "Ready 1 500 Blocked 0 Delayed 1")
    ui.click("Delete queue")
    ui.shows("deleting a queue states its size", "dialog", "its 1 501 entries")
    add(api, "later", [{"message": "newer"}])
    ui.confirm("later")
    ui.shows("a newer entry prevents the deletion", "#done", "so it was not deleted")
    ui.click("Delete queue")
    ui.shows("the next question includes it", "dialog", "its 1 502 entries")
    ui.confirm("later")
    ui.shows("a deleted queue is reported", "body:not(.detail) #done", ["later is deleted"])


def dead_letters(ui: operator_ui, api: door) -> None:
    """Two entries fail, the first of them in three attempts."""
    stack = f"TypeError: fetch failed\n    at charge (/app/{MARKUP}.js:41:9)\n    at {'x' * 300}"
    failure = {"type": "TypeError", "message": "fetch failed", "stack": stack,
               "causes": [{"type": "Error", "message": MARKUP, "stack": "at connect (node:net:1555:16)"}]}
    first, _ = add(api, "payments", [{"message": "charge", "attempts": 3, "group": "card"}, {"message": "refund", "group": "card"}])
    with contextlib.closing(api("POST", "work/queues/payments")) as worker:
        worker.line()
        for result in ({"what": "postpone", "pause_ms": 1},
                       {"what": "retry", "pause_ms": 1, "message": "busy", "failure": {"type": "Busy", "stack": "at reserve (pool.js:7:3)"}},
                       {"what": "retry", "pause_ms": 1, "message": "declined"},
                       {"what": "retry", "message": "fetch failed", "failure": failure}, {"what": "reject", "message": "unknown card"}):
            api.must("POST", "results", {"ticket": worker.line()["ticket"], **result})
        eventually(lambda: api("GET", "queues/payments").body["aside"] == 2)
    ui.go("")
    ui.shows("dead letters need attention", "#warnings li", "the queue payments has 2 dead letters")
    ui.click("payments", "#warnings")
    ui.click(str(first), ".entries")
    ui.shows("a failure has its type, message and cause", ".failure p", ["TypeError: fetch failed", f"Caused by Error: {MARKUP}"])
    same("its stack trace keeps its lines", ui.browser.run("document.querySelector('.stack').innerText"), stack)
    ui.shows("the entry's limit and postponements are shown", ".properties", "Attempt 3 Maximum attempts 3 Postponements 1")
    history = api("GET", "entry/payments", id=first).body["history"]
    ui.shows("the history has each attempt's number, outcome, time and worker", ".history tbody tr > :is(th, :nth-child(2), :nth-child(3), :nth-child(5))",
             [text for i in range(3) for text in (f"Attempt {i + 1}", "failed", history[i]["started"][:19].replace("T", " ") + " UTC", "a")])
    ui.click("Show details", ".history")
    ui.shows("an earlier attempt has its own stack trace", ".history .stack", ["at reserve (pool.js:7:3)"])
    ui.check_layout("failed entry")
    same("an entry without these details has its error", ui.browser.run("""delete viewData.main.failure; delete viewData.main.history; drawView();
        [...document.querySelectorAll('.error, .failure, .history')].map(e => e.innerText)"""), ["fetch failed"])
    ui.go("")
    ui.click("Retry dead letters", "#queues")
    ui.shows("the overview asks before it retries dead letters", "dialog", "Retry 2 entries of payments in the state dead?")
    ui.browser.press("Enter")
    ui.shows("a repeated Enter key declines", "dialog", [])
    same("nothing was retried", api("GET", "queues/payments").body["aside"], 2)
    ui.click("Retry dead letters", "#queues")
    ui.click("Retry 2 entries", "dialog")
    ui.shows("a confirmation retries them", "#done", ["2 entries of payments will be retried"])
    ui.shows("their queue now needs a worker", "#warnings li", "the queue payments has no worker, with 2 waiting")


def payloads(ui, api):
    queue = "hooks"
    first, large, binary = add(api, queue, [{"message": MARKUP + "\r\n" + "x" * 500, "type": MARKUP, "group": MARKUP, "key": "once"},
                                            {"message": '{"id":9007199254740993,"s":"a,\\"{"}'}, {"message": "ff00", "binary": True}])
    finish_one(api, queue, "reject", MARKUP)
    ui.go("")
    ui.click(queue, "#queues")
    ui.shows("markup in an error is text", ".excerpt.bad", [MARKUP])
    ui.check_layout("queue")
    ui.click("Release key")
    ui.type("[name=key]", "once")
    ui.confirm(queue)
    ui.shows("an idempotency key is released", "#done", ["The key once is released"])
    for what, entry, text in (("large numbers are exact", large, '{ "id": 9007199254740993, "s": "a,\\"{" }'), ("bytes are hexadecimal", binary, "ff00"),
                              ("markup in a message is text", first, MARKUP)):
        ui.go(f"/entry/{queue}?id={entry}")
        ui.shows(what, "pre.message", text)
    ui.check_layout("entry")
    ui.click("Add a copy")
    ui.click("Add entry", "dialog")
    ui.shows("an entry is copied", "#done", " added")
    entries = api("GET", f"entries/{queue}").body["items"]
    same("the copy has the same message", entries[3]["message"], entries[0]["message"])
    ui.click("Purge")
    ui.confirm(queue)
    ui.shows("one entry is purged, and its queue is shown", "#view h2, #done", [queue, f"Entry {first} purged"])
    same("the others remain", len(api("GET", f"entries/{queue}").body["items"]), 3)


def jobs(ui, api):
    api.must("PUT", "jobs/audit", {"runner": "report", "cron": "0 0 3 29 2 ?", "on_failure": "alert"})
    ui.go("/job/audit")
    ui.shows("the failure handler is named", ".properties", "On failure alert")
    same("it is a runner, so it does not link to a job", ui.texts(".properties a[href^='#/job/']"), [])
    ui.shows("a new job has no runs", ".columns", "There are no runs")
    same("no empty column precedes them", ui.browser.run("document.querySelector('.columns h3').offsetLeft"),
         ui.browser.run("document.querySelector('.columns').offsetLeft"))
    api.must("PUT", "jobs/shop.report", {"runner": "report", "cron": "0 0 3 29 2 ?", "params": {"tenant": 2**53 + 1}})
    ui.go("/job/shop.report")
    ui.shows("large parameters are exact", "pre.params", "9007199254740993")
    ui.click("Run now")
    ui.shows("a run's output is text", "pre.output", MARKUP)
    ui.shows("a failed run has its reason", "pre.error", "disk full")
    ui.click("", "#view tbody")
    ui.shows("a run can be linked", "h3", "Selected run failed")
    ui.check_layout("job")


def locks_and_instances(ui, api):
    address = "web-1.shop.production.svc.cluster.example:8080"
    with contextlib.closing(api("POST", "locks/shop.deploy", label=MARKUP)) as holder:
        fence = holder.line()["fence"]
        session = api("POST", "sessions", {"key": "ab" * 16, "application": "shop", "instance": "web-1", "address": address, "ttl_ms": 300_000}).body
        api.must("POST", "session/locks/shop.deploy", headers={"Coterie-Session": session["handle"], "Coterie-Sequence": "1 0 0"}, label="next")
        ui.go("locks")
        ui.shows("the overview has the instance's address", "#instances", address)
        ui.shows("and the quota that its session counts against", "#quotas", "client sessions of the cluster")
        ui.click("shop.deploy", "#locks")
        ui.shows("a lock has its holder", ".holders tbody tr", [f"a {MARKUP} {fence} Break lock"])
        ui.shows("and its waiter", ".waiters tbody tr", ["shop/web-1 next exclusive"])
        ui.check_layout("lock")
        ui.click("Break lock")
        ui.confirm("shop.deploy")
        ui.click("shop/web-1", ".holders")
    ui.shows("the waiting instance holds the lock after a break", ".properties", "Locks shop.deploy")
    ui.check_layout("instance")
    ui.go("locks")
    ui.shows("the overview names it as the holder", "#locks td a", ["shop/web-1"])


def keys_and_search(ui, api):
    for start in range(0, 120, 40):
        api.must("POST", "transactions", {"then": [{"op": "put", "key": f"app/cart/{i:03}", "value": "1"} for i in range(start, start + 40)]})
    api.must("PUT", "values/app/shop-banner", MARKUP)
    ui.click("Keys", ".bar")
    ui.click("app/")
    ui.shows("keys are grouped in folders", "#view tbody th", ["app/cart/", "app/shop-banner"])
    ui.check_layout("keys")
    ui.click("app/cart/")
    ui.click("Next page")
    ui.shows("a folder has pages", "#view tbody th", [f"app/cart/{i:03}" for i in range(50, 100)])
    ui.click("app/cart/050")
    ui.click("Delete key")
    api.must("PUT", "values/app/cart/050", "2")
    ui.confirm("app/cart/050")
    ui.shows("a key that has changed is not deleted", "#done", "revision mismatch")
    ui.shows("its new value appears", "pre", ["2"])
    ui.click("Delete key")
    ui.confirm("app/cart/050")
    ui.shows("an unchanged key is deleted, and its folder is shown", "#view h2, #done", ["app/cart/", "app/cart/050 is deleted"])
    api.must("PUT", f"values/?a#b%+ {MARKUP}", "3")
    ui.click("Keys", ".bar")
    ui.click("?a#b%+")
    ui.shows("a link works for any name", "#view h2, pre", [f"?a#b%+ {MARKUP}", "3"])
    ui.browser.press("/")
    ui.submit("#search:focus", "SHOP")
    ui.shows("the search covers all services", "#view tbody th", ["shop.report", "shop.deploy", "shop/web-1", "app/shop-banner"])
    ui.check_layout("search")
    ui.click("app/shop-banner")
    ui.shows("markup in a value is text", "pre", [MARKUP])
    ui.check_layout("key")


def read_role(ui, api):
    ui.click("Sign out", ".bar")
    same("signing out removes the data", ui.texts("#view > *"), [])
    ui.click("Stay signed in", "#door")
    ui.submit("#token", api("POST", "tokens/reader", {"role": "read"}).body["token"])
    ui.shows("a link survives signing in", "pre", [MARKUP])
    ui.reload()
    for view, text in (("key/app/shop-banner", MARKUP), ("job/shop.report", "disk full"), ("lock/shop.deploy", "Fencing token"),
                       ("instance/shop/web-1", "Opened"), ("queue/mail", '{"order":')):
        ui.go(f"/{view}")
        ui.shows(f"the read role sees {view} after a reload", "#view", text)
        same(f"it has no actions in {view}", ui.texts("[data-act]"), [])
    same("the node refuses its actions too", ui.browser.run("actions['Pause queue']('mail').catch(e => e.code)"), "not_allowed")
    api.must("DELETE", "tokens/reader")
    ui.shows("revoking the token closes the view", "#view > *", [])
    same("and removes the stored token", ui.browser.run("sessionStorage.length"), 0)


def administration(ui, token):
    ui.go("/instance/shop/web-1")
    ui.submit("#token", token)
    ui.click("Passivate instance")
    ui.confirm("shop/web-1")
    ui.click("Activate instance")
    ui.shows("an instance is passivated and activated", "#view .tag", ["active"])
    ui.click("Revoke session")
    ui.confirm("shop/web-1")
    ui.shows("its session is revoked", "#view .tag", ["revoked"])
    ui.go("/job/shop.report")
    ui.click("Delete job")
    ui.confirm("shop.report")
    ui.shows("a job is deleted", "body:not(.detail) #done", ["shop.report is deleted"])


def check_console(ui):
    same("the console has only the expected errors", [c for c in ui.browser.complaints() if not re.search(r"status of 4(01|03|04|12)", c)], [])


def without_token(ui: operator_ui, port: int) -> None:
    with contextlib.closing(door(port).connect()) as connection:
        connection.request("GET", "/")
        check("the node and the mock serve the same page", connection.getresponse().read() == mock.page())
    same("the dashboard's data needs a token", door(port)("GET", "cluster").status, 401)
    ui.browser.open(f"http://127.0.0.1:{port}/#/search?q=mail")
    ui.shows("so does the search", "#verdict", ["This node requires an API token"])
    same("nothing is shown without one", ui.texts("#view > *, section > *, #facts > *"), [])


def main():
    with contextlib.ExitStack() as stack:
        ui = operator_ui(stack.enter_context(browser.start_or_skip()))
        folder = pathlib.Path(stack.enter_context(workspace()))
        proxy_port, api_port = free_ports(2)
        make_certificate(folder, ui.browser)
        stack.enter_context(nginx(folder, proxy_port, api_port))
        (folder / "node.toml").write_text(RUNNER)
        nodes = cluster(folder, "a", folder / "node.toml")
        stack.callback(nodes.end)
        nodes.start("a", "--bootstrap", "single", "--api", f"127.0.0.1:{api_port}")
        nodes.wait(1)
        api = door(folder / "a/api.sock")
        token = api("POST", "tokens/admin", {"role": "operate"}).body["token"]
        ui.browser.look(1400)
        ui.browser.open(f"https://127.0.0.1:{proxy_port}/coterie")
        ui.submit("#token", token)
        for case in (failing_entry, bulk_actions, dead_letters, payloads, jobs, locks_and_instances, keys_and_search, read_role):
            case(ui, api)
            check_console(ui)
        administration(ui, token)
        without_token(ui, api_port)
    finish()


if __name__ == "__main__":
    main()
