"""A customer who keeps one session, and verifies that it holds every acknowledged change."""

import http.client
import http.cookies
import re
import threading
import urllib.parse

from deployment import TIMEOUT, Failure

THINK_TIME = 0.2


def find(pattern: str, page: str) -> str:
    match = re.search(pattern, page)
    return match[1] if match else ""


class Customer(threading.Thread):
    def __init__(self, port: int, email: str) -> None:
        super().__init__(daemon=True)
        self.port, self.email = port, email
        self.cookies = http.cookies.SimpleCookie()
        self.orders: dict[str, int] = {}  # The quantity of each acknowledged order.
        self.requests = 0
        self.pending = ""  # The path of the request that awaits its response.
        self.errors: list[str] = []  # The reasons for which requests were repeated.
        self.failure: Exception | None = None
        self.leaving = False
        self.aborted = threading.Event()

    def run(self) -> None:
        try:
            while not self.leaving:
                self.buy()
        except Exception as error:
            self.failure = error

    def buy(self) -> str:
        """Places an order, and returns its id."""
        quantity = len(self.orders) % 99 + 1
        self.verify("the cart after a checkout", find(r'name="quantity" value="(\d+)"', self.request("/")), "0")
        self.request("/cart", product="Assam", quantity=quantity)
        page = self.request("/")
        self.verify("the cart", find(r'name="quantity" value="(\d+)"', page), str(quantity))
        self.verify("the email address", find(r'name="email" value="(.*?)"', page), self.email if self.orders else "")
        order = find(r'action="/checkout/(.*?)"', page)
        self.verify("the page after the checkout", self.request(f"/checkout/{order}", email=self.email), f"/orders/{order}")
        self.orders[order] = quantity
        return order

    def verify(self, what: str, seen: str, expected: str) -> None:
        if seen != expected:
            raise Failure(f"a session lost data: for {self.email}, {what} is {seen!r} instead of {expected!r}")

    def request(self, path: str, **form: object) -> str:
        """Returns the page or the target of its redirect. Reloads after an error, as a person would."""
        headers = {"Cookie": "; ".join(f"{name}={cookie.value}" for name, cookie in self.cookies.items())}
        if form:
            form["csrfmiddlewaretoken"] = self.cookies["csrftoken"].value
            headers["Content-Type"] = "application/x-www-form-urlencoded"
        for _ in range(20):
            if self.aborted.wait(THINK_TIME):
                break
            self.requests += 1
            connection = http.client.HTTPConnection("127.0.0.1", self.port, timeout=TIMEOUT)
            try:
                connection.request("POST" if form else "GET", path, urllib.parse.urlencode(form), headers)
                self.pending = path
                response = connection.getresponse()
                page = response.read().decode()
            except (ConnectionError, http.client.HTTPException):
                self.errors.append("disconnected")
                continue
            finally:
                self.pending = ""
                connection.close()
            for cookie in response.headers.get_all("Set-Cookie", []):
                self.cookies.load(cookie)
            if response.status == (302 if form else 200):
                return response.headers.get("Location", page)
            self.errors.append(f"status {response.status}")
        raise Failure(f"the request for {path} keeps failing: {self.errors[-3:]}")
