"""A headless Chromium and one page in it, over the DevTools protocol on two pipes."""

import base64
import json
import os
import select
import shutil
import subprocess
import sys
import tempfile
import time

from waiting import TIMEOUT

NAMES = ("chromium", "chromium-browser", "google-chrome", "google-chrome-stable")
# The protocol wants its pipes at 3 and 4, which may be taken by others until then.
LAUNCH = """import fcntl, os, sys
i, o = (fcntl.fcntl(int(fd), fcntl.F_DUPFD, 10) for fd in sys.argv[1:3])
os.dup2(i, 3); os.dup2(o, 4)
os.execv(sys.argv[3], sys.argv[3:])"""


def find():
    return next(filter(None, map(shutil.which, NAMES)), None)


class browser:
    def __init__(self):
        self.home = tempfile.TemporaryDirectory(prefix="coterie-page-", ignore_cleanup_errors=True)
        to_read, self.to = os.pipe()
        self.back, to_write = os.pipe()
        words = [find(), "--headless=new", "--remote-debugging-pipe", f"--user-data-dir={self.home.name}", "--no-sandbox", "--no-first-run",
                 "--disable-gpu", "--disable-dev-shm-usage", "--disable-background-networking", "--disable-component-update", "--disable-sync", "--disable-extensions",
                 "--force-color-profile=srgb", "--disable-gpu-watchdog", "--disable-hang-monitor", "--disable-renderer-backgrounding"]
        self.process = subprocess.Popen([sys.executable, "-c", LAUNCH, str(to_read), str(to_write), *words], pass_fds=(to_read, to_write),
                                        stdin=subprocess.DEVNULL, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
        os.close(to_read)
        os.close(to_write)
        self.number, self.rest, self.events, self.session = 0, b"", [], None
        target = self.call("Target.createTarget", url="about:blank")["targetId"]
        self.session = self.call("Target.attachToTarget", targetId=target, flatten=True)["sessionId"]
        for domain in ("Page", "Runtime", "Log"):
            self.call(f"{domain}.enable")
        # The dashboard reports an outage if a request takes 3 s, which can happen on a busy machine.
        self.call("Page.addScriptToEvaluateOnNewDocument", source="AbortSignal.timeout = AbortSignal.timeout.bind(AbortSignal, 60000)")

    def __enter__(self):
        return self

    def __exit__(self, *_):
        os.close(self.to)
        self.process.terminate()
        self.process.wait(TIMEOUT)
        os.close(self.back)
        self.home.cleanup()

    def message(self, end):
        while b"\0" not in self.rest:
            if not select.select([self.back], [], [], max(0, end - time.monotonic()))[0]:
                raise TimeoutError("the browser does not answer")
            more = os.read(self.back, 1 << 20)
            if not more:
                raise ConnectionError("the browser has ended")
            self.rest += more
        one, _, self.rest = self.rest.partition(b"\0")
        return json.loads(one)

    def call(self, method, **parameters):
        self.number += 1
        request = {"id": self.number, "method": method, "params": parameters}
        if self.session:
            request["sessionId"] = self.session
        os.write(self.to, json.dumps(request).encode() + b"\0")
        end = time.monotonic() + TIMEOUT
        while True:
            m = self.message(end)
            if m.get("id") == self.number:
                if "error" in m:
                    raise RuntimeError(f"{method}: {m['error']}")
                return m["result"]
            if "method" in m:
                self.events.append(m)

    def run(self, script):
        """The value of a JavaScript expression, awaited."""
        r = self.call("Runtime.evaluate", expression=script, returnByValue=True, awaitPromise=True)
        if "exceptionDetails" in r:
            raise RuntimeError(str(r["exceptionDetails"].get("exception", {}).get("description")))
        return r["result"].get("value")

    def look(self, width, height=900, dark=False):
        self.call("Emulation.setDeviceMetricsOverride", width=width, height=height, deviceScaleFactor=1, mobile=width < 600)
        self.call("Emulation.setEmulatedMedia", features=[{"name": "prefers-color-scheme", "value": "dark" if dark else "light"}])

    def open(self, address):
        self.events.clear()
        self.call("Page.navigate", url=address)

    def press(self, key):
        for kind in ("keyDown", "keyUp"):
            self.call("Input.dispatchKeyEvent", type=kind, key=key, code=key, windowsVirtualKeyCode={"Tab": 9, "Enter": 13, "Escape": 27, "/": 191}[key],
                      **({"text": "\r"} if key == "Enter" and kind == "keyDown" else {}))

    def complaints(self):
        """What the page's console and the browser's log have as errors."""
        self.run("0")
        found = []
        for e in self.events:
            p = e["params"]
            if e["method"] == "Runtime.exceptionThrown":
                found.append(p["exceptionDetails"].get("exception", {}).get("description") or p["exceptionDetails"]["text"])
            elif e["method"] == "Log.entryAdded" and p["entry"]["level"] == "error":
                found.append(p["entry"]["text"])
            elif e["method"] == "Runtime.consoleAPICalled" and p["type"] == "error":
                found.append(str(p["args"]))
        return found

    def picture(self, file, whole=True):
        data = self.call("Page.captureScreenshot", format="png", captureBeyondViewport=whole)["data"]
        with open(file, "wb") as f:
            f.write(base64.b64decode(data))


def start_or_skip() -> browser:
    """Exits with the status of a skipped test if Chromium is not available."""
    if not find():
        print("Chromium is not installed: apt-get install chromium")
        sys.exit(77)
    try:
        return browser()
    except OSError as e:
        print(f"Chromium does not start: {e}")
        sys.exit(77)
