#!/usr/bin/env python3
"""The dashboard shows only what is true, and does only what was asked. Chromium opens it on a node's TLS listener.

With --long, it runs more cases, behind nginx and at several widths, and then those that wait for polls and for a restart.
"""

import contextlib
import json
import pathlib
import re
import subprocess
import sys
from collections.abc import Callable
from typing import Any

from api import door
from nodes import check, cluster, eventually, finish, same, workspace
from page import browser
from page.operator_ui import operator_ui
from page.tls_site import make_certificate, nginx
from ports import free_ports

RUNNER = "[runner.colours]\ncommand = " + json.dumps(["printf", r"\033[1;31mcaf\351\033[0m \303\274\r\n<b>done</b>\n"]) + "\n"
NEVER = "0 0 3 29 2 ?"
HOUR_MS = 3_600_000
HOST = "dashboard.localhost"  # Browsers resolve it to the loopback address, but the node needs it in --api-names.
RECORD_WRITES = """{ const plain = fetch; window.writes = [];
    window.fetch = (url, options) => { if ((options.method ?? 'GET') !== 'GET') writes.push(options.method); return plain(url, options); } }"""


def record_of(api: door, key: str) -> dict[str, Any]:
    return api.must("GET", "values", prefix=key, limit=1).body["items"][0]


def open_session(api: door, application: str) -> dict[str, str]:
    """Opens a session of the instance APPLICATION/web, and returns the headers of its first write."""
    order = {"key": application.encode().hex().ljust(32, "0"), "application": application, "instance": "web", "named": True, "ttl_ms": 300_000}
    return {"Coterie-Session": api.must("POST", "sessions", order).body["handle"], "Coterie-Sequence": "1 0 0"}


def sign_in(ui: operator_ui, token: str) -> None:
    ui.click("Sign out", ".bar")
    ui.submit("#token", token)


def start_editing(ui: operator_ui, key: str, text: str) -> None:
    ui.go(f"/key/{key}")
    ui.click("Edit key")
    ui.type("textarea", text)


def creating_keys(ui: operator_ui, api: door, name: str) -> None:
    api.must("PUT", f"values/{name}/taken", "theirs")
    ui.go(f"/keys?prefix={name}/")
    ui.click("Create key")
    ui.type("textarea", "mine\n")
    ui.type("[name=ttl]", "3600")
    ui.submit("[name=key]", f"{name}/taken")
    ui.shows("creating does not replace a key", "dialog [role=alert]", "already exists")
    ui.submit("[name=key]", f"{name}/new")
    ui.shows("a key is created", "#view tbody th", [f"{name}/new", f"{name}/taken"])
    created = record_of(api, f"{name}/new")
    check("it has its value and TTL", created["value"] == "mine\n" and 0 < created["ends_in_ms"] <= HOUR_MS, created)
    same("the other key is unchanged", record_of(api, f"{name}/taken")["value"], "theirs")


def editing_keys(ui: operator_ui, api: door, name: str) -> None:
    for i, (old, typed, new) in enumerate((("a\r\nb\r\n", "a\nB\nc\n", "a\r\nB\r\nc\r\n"), ("\na\r\nb\nc\rd", "\nb\nC\nd!", "\nb\nC\rd!"),
                                           ("\ufeffone", "\ufeffone\ntwo", "\ufeffone\ntwo"), ("x\r\n}\r\ny\n}\n", "y\n}\n", "y\n}\n"),
                                           ("a\rb\n", "a\n\n", "a\r\r"), ("", "a\nb", "a\nb"))):
        key = f"{name}/lines{i}"
        api.must("PUT", f"values/{key}", old)
        start_editing(ui, key, typed)
        ui.click("Save key", "dialog")
        ui.shows("a key is saved", "#done", [f"{key} is saved"])
        saved = record_of(api, key)
        same(f"editing {old!r} keeps its line endings, and adds no TTL", (saved["value"], saved.get("ends_in_ms")), (new, None))
    key = f"{name}/expiring"
    api.must("PUT", f"values/{key}", "1", ttl_ms=HOUR_MS)
    start_editing(ui, key, "2")
    api.must("POST", "transactions", {"then": [{"op": "touch", "key": key, "ttl_ms": 3 * HOUR_MS}]})
    ui.click("Save key", "dialog")
    ui.shows("the view has the new value", "pre", ["2"])
    check("editing keeps the TTL that the key has when it is saved", 2 * HOUR_MS < record_of(api, key)["ends_in_ms"] <= 3 * HOUR_MS, record_of(api, key))
    start_editing(ui, key, "mine")
    api.must("PUT", f"values/{key}", "theirs")
    ui.click("Save key", "dialog")
    ui.shows("a concurrent change prevents the save", "dialog [role=alert]", "the key has changed")
    same("both texts survive", (record_of(api, key)["value"], ui.browser.run("document.querySelector('textarea').value")), ("theirs", "mine"))
    api.must("DELETE", f"values/{key}")
    ui.click("Save key", "dialog")
    ui.shows("so does a deletion", "dialog:not(:has(:disabled)) [role=alert]", "was deleted")
    same("the key stays deleted", api("GET", f"values/{key}").status, 404)


def unprintable_keys(ui: operator_ui, api: door, name: str) -> None:
    api.must("PUT", f"values/{name}/bytes", b"\xff\x00")
    api.must("PUT", f"values/{name}/controls", "a\0\x1b[0m\u202eb\r\n")
    api.must("PUT", f"values/{name}/owned", "up", headers=open_session(api, f"{name}-owner"), ephemeral=True)
    for key, shown, reason in (("bytes", "ff00", "binary"), ("controls", r"a\x00\x1b[0m\u202eb", "binary"), ("owned", "up", "ephemeral")):
        ui.go(f"/key/{name}/{key}")
        ui.shows(f"the value of {key} is readable", "pre", [shown])
        check(f"it cannot be edited, because it is {reason}", ui.texts("#view [data-act]") == ["Delete key"] and reason in str(ui.texts("#view .note")))
    api.must("PUT", f"values/{name}/windows", "a\r\nb")
    ui.go(f"/key/{name}/windows")
    ui.shows("a value with CRLF is shown", "pre", ["a b"])
    same("its carriage return is visible, and is copied as it is", ui.browser.run("""{
        const value = document.querySelector('pre');
        getSelection().selectAllChildren(value);
        [getComputedStyle(value.firstElementChild, '::before').content, String(getSelection())] }"""), [r'"\\r"', "a\r\nb"])


def single_actions(ui: operator_ui, api: door, name: str) -> None:
    api.must("PUT", f"jobs/{name}", {"runner": "colours", "cron": NEVER})
    ui.go(f"/job/{name}")
    ui.shows("the job has loaded", ".columns", "There are no runs")
    ui.browser.run("writes.length = 0")
    ui.click("Pause", "#view")
    ui.shows("a paused job has no next run", ".properties", "Next run paused")
    ui.click_with_mouse("Resume", "#view", count=2)
    ui.use("#view button", "Resume", "e.focus()")
    ui.browser.call("Input.dispatchKeyEvent", type="keyDown", key="Enter", windowsVirtualKeyCode=13, text="\r", autoRepeat=True)
    same("neither a double click nor a held key resumes it", ui.browser.run("writes"), ["PATCH"])
    ui.click("Resume", "#view")
    ui.click("Run now", "#view")
    ui.shows("a log with colours and a Latin-1 byte is readable", "pre.output", [r"caf\xe9 ü <b>done</b>"])
    api.must("POST", f"queues/{name}", "later", delay_ms=HOUR_MS)
    ui.go(f"/queue/{name}")
    ui.browser.run("writes.length = 0")
    ui.use(".entries button", "Retry", "e.click(); e.click()")
    ui.shows("an entry is retried", "#done", "will be retried")
    same("a click during an action does nothing", ui.browser.run("writes"), ["POST"])


def confirmed_counts(ui: operator_ui, api: door, name: str) -> None:
    queue = f"{name}.counted"
    api.must("POST", f"queues/{queue}", "ready")
    api.must("POST", f"queues/{queue}", "delayed", delay_ms=HOUR_MS)
    ui.go(f"/queue/{queue}?state=ready")
    ui.click("Purge all matching")
    ui.shows("a purge counts the ready entry", "dialog h2", ["Purge 1 entry"])
    api.must("POST", f"entries/{queue}", action="retry", state="delayed")
    ui.confirm(queue)
    ui.shows("it fails if another one has become ready", "#done", "2 entries match now")
    ui.click("Purge all matching")
    ui.shows("both are left", "dialog h2", ["Purge 2 entries"])
    api.must("POST", f"queues/{queue}", "newer")
    ui.confirm(queue)
    ui.shows("a newer entry neither prevents a purge nor is purged", "#done", [f"2 entries of {queue} purged"])


def other_views(ui: operator_ui, api: door, name: str) -> None:
    api.must("POST", f"journals/{name}.orders", "order 16", type="created")
    api.must("POST", f"cursors/{name}.orders", consumer="mail")
    api.must("POST", f"journals/{name}.orders", "order 17", type="created")
    eventually(lambda: f"{name}.orders" in ui.browser.run("said.journals.shown.map(j => j.name)"))
    ui.go(f"/search?q={name}.ord")
    ui.shows("a search says that it is not refreshed", "#outdated", "Not refreshed for ")
    api.must("PUT", f"values/{name}.order", "1")
    ui.click("Refresh", ".bar")
    ui.shows("it is refreshed on request, and finds journals", "#view tbody th", [f"{name}.orders", f"{name}.order"])
    ui.click(f"{name}.orders", "#view")
    ui.shows("a journal has a view", ".entries", "created order 17")
    ui.shows("it has each consumer's lag", "#view .consumers tbody :is(th, .main)", ["mail", "1"])
    for kind in ("lock", "queue", "job"):
        ui.go(f"/{kind}/")
        ui.shows(f"a link to no {kind} lists them", ".tabs [aria-current]", [f"{kind.title()}s"])
    session = open_session(api, name)
    api.must("PATCH", f"instances/{name}/web", {"passive": True})
    api.must("POST", "session/close", {}, headers=session)
    ui.go(f"/instance/{name}/web")
    ui.shows("a stopped instance is still passive", "#view :is(.tag, .none)", ["passive", "This instance has no session."])
    ui.click("Activate instance")
    ui.shows("it can be activated", "#view :is(.tag, .none)", ["This instance has no session."])


def permissions(ui: operator_ui, api: door, name: str) -> None:
    sign_in(ui, "cot_mistyped")
    ui.shows("a mistyped token is called so", "#more", "mistyped")
    ui.submit("#token", api.must("POST", f"tokens/{name}-reader", {"role": "read"}).body["token"])
    ui.go(f"/key/{name}/new")
    ui.shows("a reader is told which role can edit", ".withheld", ["Your token has the role read. The role write is needed for: Edit key, Delete key."])
    sign_in(ui, api.must("POST", f"tokens/{name}-writer", {"role": "write"}).body["token"])
    ui.shows("a writer can edit", "#view [data-act]", ["Edit key", "Delete key"])
    with contextlib.closing(api("POST", f"locks/{name}")) as holder:
        holder.line()
        ui.go(f"/lock/{name}")
        ui.shows("a writer is told which role breaks locks", ".withheld", ["Your token has the role write. The role operate is needed for: Break lock."])
    ui.go("")
    ui.shows("the overview explains its missing buttons too", "#withheld", "The role operate is needed for: Passivate.")
    sign_in(ui, api.must("POST", f"tokens/{name}-operator", {"role": "operate"}).body["token"])
    ui.shows("an operator gets the button instead", "#withheld, #members [data-act]", ["", "Passivate"])


def paging_under_a_notice(ui: operator_ui, api: door, name: str) -> None:
    api.must("POST", "transactions", {"then": [{"op": "put", "key": f"{name}/many/{i:02}", "value": "1"} for i in range(52)]})
    ui.go(f"/key/{name}/many/00")
    ui.click("Delete key")
    ui.confirm(f"{name}/many/00")
    ui.shows("deleting a key leads to its folder", "#view tbody th", [f"{name}/many/{i:02}" for i in range(1, 51)])
    ui.click_with_mouse("Next page")
    ui.shows("the notice does not take the click on the pager", "#view tbody th", [f"{name}/many/51"])


def refreshing(ui: operator_ui, api: door, name: str) -> None:
    for folder in range(8):
        api.must("POST", "transactions", {"then": [{"op": "put", "key": f"tree/{folder}/{i}", "value": "1"} for i in range(60)]})
    ui.go("/keys?prefix=tree/")
    ui.shows("a large folder is listed", "#view tbody th", [f"tree/{i}/" for i in range(8)])
    api.must("POST", "transactions", {"then": [{"op": "remove_prefix", "key": "tree/0/"}, {"op": "put", "key": "tree/8/0", "value": "1"}]})
    ui.shows("it is refreshed", "#view tbody th", [f"tree/{i}/" for i in range(1, 9)])
    ui.go(f"/job/{name}")
    ui.shows("the job has loaded", "pre.output", "done")
    ui.point_at("", "#view tbody")
    ui.shows("a list that waits for the pointer says so", "#outdated", "Not refreshed for ")
    ui.browser.call("Input.dispatchMouseEvent", type="mouseMoved", x=0, y=0)
    ui.shows("it continues when the pointer leaves", "#outdated", [""])
    api.must("PUT", "values/large", "x" * (2**20 - 1) + "\n", ttl_ms=HOUR_MS)
    ui.go("/key/large")
    ui.click("Edit key")
    ui.use("textarea", "", "e.value = 'y' + e.value.slice(1)")
    ui.click("Save key", "dialog")
    ui.shows("the largest value can be edited", "#done", ["large is saved"])
    start_editing(ui, "large", "x")
    ui.use("textarea", "", "e.value = ''")
    ui.click("Save key", "dialog")
    ui.shows("a value can be emptied", "#view .none", ["Empty"])


def restarting(ui: operator_ui, folder: pathlib.Path, stack: contextlib.ExitStack) -> None:
    """The page is served by `coterie dashboard`, whose node is killed twice."""
    folder.mkdir()
    nodes = cluster(folder)
    stack.callback(nodes.end)
    for name in "abc":
        nodes.start(name)
    nodes.all_ready()
    nodes.must("a", "token", "add", "once", "--role", "read")
    relay = stack.enter_context(subprocess.Popen(nodes.command("a", "dashboard", "--no-browser"), stdout=subprocess.PIPE, text=True))
    stack.callback(relay.terminate)
    assert relay.stdout
    ui.browser.open(relay.stdout.readline().split()[-1])
    ui.click("All", "#events")
    ui.shows("the token's event is listed", "#events li", "Token once created")
    nodes.kill("a")
    ui.shows("the page says that its node is gone, and why", "#more", "the node is not running")
    nodes.start("a")
    nodes.all_ready()
    boot = nodes.json("a", "status")["boot"]
    eventually(lambda: ui.browser.run("said.boot") == boot)
    ui.shows("it recovers", "#outdated", [""])
    same("it lists only the events of the restarted node", ui.browser.run("memory.events.size - said.events.length"), 0)
    ui.go("/keys")
    nodes.kill("a")
    ui.reload()
    # The waiting page reloads itself, which can interrupt a script.
    check("a reload without the node says so", eventually(lambda: text_of_page(ui), lambda text: "The node is not running" in text))
    nodes.start("a")
    check("the same view returns with the node", eventually(lambda: text_of_page(ui), lambda text: "No keys match" in text))


def text_of_page(ui: operator_ui) -> str:
    try:
        return str(ui.texts("body"))
    except RuntimeError as e:
        return str(e)


def run_cases(ui: operator_ui, api: door, address: str, width: int, *more: Callable[[operator_ui, door, str], None]) -> None:
    name = f"w{width}"
    ui.browser.look(width, 700)
    ui.browser.open(address)
    ui.wait_for_load()
    ui.submit("#token", api.must("POST", f"tokens/{name}", {"role": "operate"}).body["token"])
    ui.browser.run(RECORD_WRITES)
    for case in (creating_keys, editing_keys, unprintable_keys, single_actions, confirmed_counts, permissions, *more):
        case(ui, api, name)
        same(f"{case.__name__} fits {width} pixels", ui.browser.run("document.documentElement.scrollWidth > document.documentElement.clientWidth"), False)
    same("the console has only the expected errors", [c for c in ui.browser.complaints() if not re.search(r"status of 4(01|04|12)", c)], [])


def main() -> None:
    with contextlib.ExitStack() as stack:
        ui = operator_ui(stack.enter_context(browser.start_or_skip()))
        folder, is_long = pathlib.Path(stack.enter_context(workspace())), "--long" in sys.argv
        proxy_port, api_port = free_ports(2)
        make_certificate(folder, ui.browser)
        (folder / "node.toml").write_text(RUNNER)
        nodes = cluster(folder, "a", folder / "node.toml")
        stack.callback(nodes.end)
        tls = [] if is_long else ["--api-certificate", str(folder / "site.pem"), "--api-certificate-key", str(folder / "site.key")]
        nodes.start("a", "--bootstrap", "single", "--api", f"127.0.0.1:{api_port}", "--api-names", HOST, *tls)
        nodes.wait(1)
        api = door(folder / "a/api.sock")
        if is_long:
            stack.enter_context(nginx(folder, proxy_port, api_port))
            for width in (320, 760, 1130, 1600):
                run_cases(ui, api, f"https://{HOST}:{proxy_port}/coterie/", width, other_views, paging_under_a_notice)
            refreshing(ui, api, "w1600")
            restarting(ui, folder / "three", stack)
        else:
            run_cases(ui, api, f"https://{HOST}:{api_port}/", 760)
    finish()


if __name__ == "__main__":
    main()
