"""Operates the dashboard in a browser. Every step waits until its element exists."""

import json

from nodes import check, eventually


class operator_ui:
    def __init__(self, browser):
        self.browser = browser

    def texts(self, selector):
        found = self.browser.run(f"[...document.querySelectorAll({json.dumps(selector)})].map(e => e.innerText)")
        return [" ".join(text.split()) for text in found]

    def shows(self, what, selector, wanted):
        """Checks that the elements have exactly the texts in a list, or that one of them contains a string."""
        def matches(found):
            return found == wanted if isinstance(wanted, list) else any(wanted in text for text in found)
        eventually(lambda: self.texts(selector), matches, closely=True)
        return check(what, True)

    def use(self, selector, label, script):
        script = f"""{{ const e = [...document.querySelectorAll({json.dumps(selector)})]
            .find(e => e.checkVisibility() && !e.ariaDisabled && e.textContent.replace(/\\s+/g, ' ').trim().startsWith({json.dumps(label)}));
            if (e) {{ {script} }} Boolean(e) || document.body?.innerText }}"""
        eventually(lambda: self.browser.run(script), lambda found: found is True, closely=True)

    def settle(self):
        """Waits until the dashboard has handled a change of its URL."""
        self.browser.run("new Promise(done => requestAnimationFrame(() => setTimeout(done)))")

    def click(self, label, within="main"):
        self.use(f"{within} :is(a, button, label)", label, "e.click()")
        self.settle()

    def point_at(self, label: str, within: str = "main") -> dict[str, float]:
        """Scrolls to an element, moves the mouse over it, and returns its position."""
        self.browser.call("Input.dispatchMouseEvent", type="mouseMoved", x=0, y=0)
        self.use(f"{within} :is(a, button)", label, """e.scrollIntoView({block: 'center'}); const [r] = e.getClientRects();
            window.place = {x: r.x + r.width / 2, y: r.y + r.height / 2}""")
        place = self.browser.run("place")
        self.browser.call("Input.dispatchMouseEvent", type="mouseMoved", **place)
        return place

    def click_with_mouse(self, label: str, within: str = "main", count: int = 1) -> None:
        """Clicks whatever lies on top of an element. A `count` of 2 is the second half of a double click."""
        place = self.point_at(label, within)
        for kind in ("mousePressed", "mouseReleased"):
            self.browser.call("Input.dispatchMouseEvent", type=kind, button="left", clickCount=count, **place)
        self.browser.call("Input.dispatchMouseEvent", type="mouseMoved", x=0, y=0)
        self.settle()

    def reload(self) -> None:
        self.browser.events.clear()
        self.browser.call("Page.reload")
        self.wait_for_load()

    def wait_for_load(self) -> None:
        eventually(lambda: self.browser.call("Page.enable") == {} and any(e["method"] == "Page.loadEventFired" for e in self.browser.events), closely=True)

    def type(self, selector, text):
        self.use(selector, "", "e.focus(); e.select()")
        self.browser.call("Input.insertText", text=text)

    def submit(self, selector, text):
        self.type(selector, text)
        self.browser.press("Enter")
        self.settle()

    def confirm(self, name):
        self.submit("[name=confirmation]", name)

    def go(self, fragment):
        self.browser.run(f"location.hash = {json.dumps(fragment)}")
        self.settle()

    def check_layout(self, view):
        overflow = {}
        for width in (320, 800, 1400):
            self.browser.look(width)
            overflow[width] = self.browser.run("document.documentElement.scrollWidth - document.documentElement.clientWidth")
        check(f"the {view} view fits every screen", max(overflow.values()) <= 0, overflow)
        check(f"the {view} view creates no element from user data", not self.texts("img, [onerror]"))
