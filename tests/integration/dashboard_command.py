#!/usr/bin/env python3
"""`coterie dashboard` for a development node and a gossip-only node: its address, its guard, and the page in Chromium."""

import contextlib
import json
import os
import pathlib
import socket
import subprocess
import urllib.parse

from managed_apps import TIMERS, Application, run_parts
from nodes import CLI_TIMEOUT, COTERIE, TIMEOUT, check, eventually, same, skip
from page import browser
from page.operator_ui import operator_ui


def exchange(port, request):
    with socket.create_connection(("127.0.0.1", port), TIMEOUT) as connection, contextlib.suppress(ConnectionResetError):
        connection.sendall(request.encode())
        return connection.makefile("rb").read().decode()
    return ""


def check_guard(url):
    port, token = url.port, url.fragment.removeprefix("token=")

    def put(key, headers=""):
        return f"PUT /v1/values/{key} HTTP/1.1\r\nHost: 127.0.0.1:{port}\r\n{headers}Content-Length: 1\r\n\r\nv"

    same("only the token gives access", [exchange(port, put(key, headers))[9:12] for key, headers in (
        ("missing", ""), ("wrong", f"Authorization: Bearer {token}0\r\n"), ("right", f"Authorization: Bearer {token}\r\n"),
        ("foreign", f"Authorization: Bearer {token}\r\nOrigin: http://example.org\r\n"))], ["403", "403", "200", "403"])
    page = exchange(port, f"GET / HTTP/1.1\r\nHost: 127.0.0.1:{port}\r\n\r\n" + put("pipelined"))
    check("the page itself needs no token, and does not contain it", "<script>" in page and token not in page, page[:200])
    same("a body needs the token too", exchange(port, "GET / HTTP/1.1\r\nContent-Length: 9999999\r\n\r\n")[9:12], "403")
    same("malformed input closes the connection", exchange(port, "\0\r\n\r\n"), "")
    same("no other request had an effect", [key for key in ("missing", "wrong", "right", "foreign", "pipelined") if key in coterie("kv", "list")], ["right"])


def check_page(launch_file):
    if not browser.find():
        return skip("the dashboard in a browser", "Chromium is not installed")
    coterie("queue", "add", "mail", "t", "hello")
    with browser.browser() as chromium:
        ui = operator_ui(chromium)
        chromium.open(launch_file.as_uri())
        check("the file redirects", eventually(lambda: chromium.call("Target.getTargetInfo")["targetInfo"]["url"].endswith("/")))
        ui.click("mail")
        ui.shows("the browser is signed in, and shows payloads", "#view", "hello")
        ui.click("Pause")
        check("actions work", eventually(lambda: json.loads(coterie("queue", "show", "mail", "--json"))["controls"]["paused"]))
        same("the token has left the address", chromium.run("location.hash"), "#/queue/mail")


def coterie(*words):
    return subprocess.run([COTERIE, "--timeout", CLI_TIMEOUT, *words], capture_output=True, text=True, check=True).stdout


def development_node(folder):
    folder.mkdir()
    absent = subprocess.run([COTERIE, "dashboard", "--node", folder], capture_output=True, text=True)
    check("without a node, the command says so", absent.returncode != 0 and "is it running?" in absent.stderr, absent.stderr)
    application = Application({**TIMERS, "development": True}, cwd=folder, environment={"XDG_STATE_HOME": str(folder / "state")})
    same("the development node starts", application.outcome().get("type"), "ready")
    coterie("status", "--ready", "--wait", CLI_TIMEOUT)
    opener, opened = folder / "opener", folder / "opened"
    subprocess.run(["install", "/dev/stdin", opener], input=f'#!/bin/sh\nln -s "$1" {opened}\n', text=True, check=True)
    dashboard = [COTERIE, "--timeout", CLI_TIMEOUT, "dashboard"]
    with subprocess.Popen(dashboard, stdout=subprocess.PIPE, text=True, env={**os.environ, "BROWSER": str(opener)}) as command:
        try:
            url = urllib.parse.urlsplit(command.stdout.readline().split()[-1])
            check("it opens a browser with a private file", eventually(opened.exists) and opened.resolve().parent.stat().st_mode & 0o77 == 0)
            taken = subprocess.run([*dashboard, "--no-browser", "--port", str(url.port)], capture_output=True, text=True)
            check("a port that is taken is reported", taken.returncode != 0 and "choose another --port" in taken.stderr, taken.stderr)
            check_guard(url)
            check_page(opened.resolve())
        finally:
            command.terminate()
    same("it exits on a signal, and removes the file", (command.returncode, opened.exists()), (0, False))
    application.close()


def gossip_only_node(folder: pathlib.Path) -> None:
    """Such a node has neither tokens nor a data directory, so this command is the only way to its dashboard."""
    if not browser.find():
        return skip("the dashboard of a gossip-only node", "Chromium is not installed")
    folder.mkdir(mode=0o700)
    environment = {**os.environ, "XDG_RUNTIME_DIR": str(folder)}
    with contextlib.ExitStack() as stack:
        def start(*words: str | pathlib.Path) -> subprocess.Popen[str]:
            process = stack.enter_context(subprocess.Popen([COTERIE, *words], stdout=subprocess.PIPE, text=True, env=environment))
            stack.callback(process.terminate)
            return process

        node = start("run", "--gossip-only", "--name", "g", "--bind", "127.0.0.1:0")
        api_socket = eventually(lambda: next(folder.rglob("*.api"), None))
        command = start("--node", api_socket.with_suffix(".sock"), "--timeout", CLI_TIMEOUT, "dashboard", "--no-browser")
        assert command.stdout
        url = command.stdout.readline().split()[-1]
        ui = operator_ui(stack.enter_context(browser.browser()))
        ui.browser.open(url.partition("#")[0])
        ui.shows("without the token, the page says where it is", "#more", "open the whole address")
        ui.browser.open(url)
        ui.shows("a gossip-only node has a dashboard", "#verdict", "g is alive")
        node.terminate()
        node.wait()
        page = exchange(urllib.parse.urlsplit(url).port, "GET / HTTP/1.1\r\n\r\n")
        check("without the node, a reload gets a page that waits for it", "text/html" in page and "The node is not running" in page, page)


if __name__ == "__main__":
    run_parts(development_node, gossip_only_node)
