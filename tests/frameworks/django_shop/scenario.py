"""The faults that the shop must survive, and the checks of its sessions, cache, lock and mail."""

import contextlib
import json
import os
import re
import signal
import sqlite3
from collections.abc import Callable, Iterator

import coterie
from customer import Customer
from deployment import TIMEOUT, Deployment, Failure, wait_for
from mail_server import MailServer

REPORT_JOB = "shop/shop.tasks.send_sales_report"
PRICE = 6.5


def require(condition: object, failure: str) -> None:
    if not condition:
        raise Failure(failure)


class Scenario:
    def __init__(self, shop: Deployment, mail: MailServer) -> None:
        self.shop, self.mail, self.nodes = shop, mail, shop.nodes
        self.client = shop.enter_context(coterie.connect(shop.env["COTERIE_API"], token=shop.env["COTERIE_TOKEN"], timeout=TIMEOUT, sessions=False))
        self.queue = self.client.queue("shop")
        # The first customer is idle during the faults, so no later write can repair that session.
        self.customers = [Customer(shop.port, f"customer{number}@example.org") for number in range(4)]
        self.idle, *self.active = self.customers
        self.repeated_requests = 0

    def database(self) -> contextlib.closing[sqlite3.Connection]:
        return contextlib.closing(sqlite3.connect(self.shop.source / "shop.sqlite3", timeout=TIMEOUT, isolation_level=None))

    def receipts(self, order: str) -> list[str]:
        return self.mail.received.get(f"Your order {order}", [])

    def wait_for(self, goal: str, condition: Callable[[], object]) -> None:
        """Waits for the condition, but raises a customer's failure at once."""
        wait_for(goal, lambda: any(customer.failure for customer in self.active) or condition())
        for customer in self.active:
            if customer.failure:
                raise customer.failure

    def drain(self) -> None:
        self.wait_for("an empty queue", lambda: (info := self.queue.info()).length + info.taken == 0)

    def serve(self, tolerated: str = "") -> None:
        """Waits for another order from each customer. Only the tolerated error may have occurred since the last call."""
        before = {customer: len(customer.orders) for customer in self.active}
        self.wait_for("more orders", lambda: all(len(customer.orders) > count for customer, count in before.items()))
        for customer in self.active:
            while customer.errors:
                error = customer.errors.pop()
                require(error == tolerated, f"a request failed: {error}")
                self.repeated_requests += 1

    @contextlib.contextmanager
    def unfinished_tasks(self) -> Iterator[None]:
        with self.mail.stalling():
            self.wait_for("a running task", lambda: self.mail.stalled)
            yield

    def check_lock(self) -> None:
        """Two concurrent tasks for an order send one receipt."""
        with self.mail.stalling():
            order = self.idle.buy()
            self.queue.add(json.dumps({"args": [order]}), type="shop.tasks.send_receipt")
            self.wait_for("both tasks", lambda: self.mail.stalled == 2 or any(lock.waiters for lock in self.client.locks()))
        self.drain()
        require(len(self.receipts(order)) == 1, f"the receipt was sent {len(self.receipts(order))} times")

    def check_cache(self) -> None:
        """A checkout invalidates the cache, and the next page fills it."""
        require("1 order so far" in self.idle.request("/"), "the page shows an outdated number of orders")
        cached = self.client.values.get("shop/cache/:1:order_count")
        require(cached and cached.text == "1", f"the cache holds {cached}")

    def start_traffic(self) -> None:
        """Customers place orders."""
        for customer in self.active:
            self.shop.callback(customer.aborted.set)
            customer.start()
        self.serve()

    def kill_worker(self) -> None:
        """No request fails while the worker is killed in the middle of a task."""
        with self.unfinished_tasks():
            self.shop.worker.crash()
        self.serve()
        self.shop.start_worker()

    def redeploy(self) -> None:
        """No request fails during a redeployment, and the old worker finishes its tasks."""
        web_server, worker = self.shop.web_server, self.shop.worker
        with self.unfinished_tasks():
            self.shop.start_web_server()
            self.shop.start_worker()
            web_server.terminate()
            worker.terminate()
            worker.wait_for_log("stopping after the running tasks")
            web_server.wait_for_success()
            require(worker.poll() is None, "the old worker did not wait for its task")
        worker.wait_for_success()
        self.serve()

    def kill_web_server(self) -> None:
        """Customers continue after the web server is killed in the middle of their checkouts."""
        with self.database() as database:
            database.execute("BEGIN IMMEDIATE")  # Blocks the checkouts.
            self.wait_for("the checkouts", lambda: sum(customer.pending.startswith("/checkout") for customer in self.active) >= 2)
            self.shop.web_server.crash()
        self.shop.start_web_server()
        self.serve(tolerated="disconnected")

    def kill_web_process(self) -> None:
        """Customers continue after one of gunicorn's processes is killed."""
        self.serve()
        os.kill(int(re.findall(r"served by <(\d+)>", self.shop.web_server.log.read_text())[-1]), signal.SIGKILL)
        self.serve(tolerated="disconnected")

    def restart_each_node(self, stop: Callable[[str], object]) -> None:
        for name in self.shop.api_ports:
            with self.unfinished_tasks():
                stop(name)
            self.serve()
            self.shop.start_nodes(name)

    def kill_each_node(self) -> None:
        """No request fails while each node is killed in turn."""
        self.restart_each_node(self.nodes.kill)

    def redeploy_nodes(self) -> None:
        """No request fails during a rolling restart of the nodes."""
        self.restart_each_node(lambda name: self.nodes.stop(name, TIMEOUT))

    def freeze_each_node(self) -> None:
        """No request fails while each node is frozen in turn."""
        for name in self.shop.api_ports:
            with self.unfinished_tasks():
                self.nodes.signal(name, signal.SIGSTOP)
            self.serve()
            self.nodes.signal(name, signal.SIGCONT)

    def kill_all_nodes(self) -> None:
        """Customers continue after all nodes are killed with tasks in the queue."""
        with self.unfinished_tasks():
            self.wait_for("a backlog", lambda: self.queue.info().length)
            self.nodes.end()
        self.shop.start_nodes(*self.shop.api_ports)
        self.serve(tolerated="status 500")  # A client's session can expire during a slow restart.

    def check_sessions(self) -> None:
        """No session has lost data."""
        for customer in self.active:
            customer.leaving = True
        self.wait_for("the last orders", lambda: not any(customer.is_alive() for customer in self.active))
        self.idle.buy()
        errors = [error for customer in self.customers for error in customer.errors]
        require(not errors, f"requests failed: {errors}")

    def orders(self) -> dict[str, int]:
        return {order: quantity for customer in self.customers for order, quantity in customer.orders.items()}

    def check_receipts(self) -> None:
        """Every acknowledged order has its receipt."""
        self.drain()
        for order, quantity in self.orders().items():
            require(self.receipts(order), f"a task was lost: order {order} has no receipt")
            require(set(self.receipts(order)) == {f"{quantity} x Assam Total: ${quantity * PRICE:.2f}"}, f"wrong receipt: {self.receipts(order)}")
        require(not self.queue.info().aside, "a task was dead-lettered")
        self.wait_for("all locks to be released", lambda: not any(lock.held and not lock.idle for lock in self.client.locks()))

    def check_report(self) -> None:
        """The nightly job is still scheduled, and its report counts each order once."""
        job = self.client.jobs.get(REPORT_JOB)
        require(job and job.next and (job.next.hour, job.next.minute) == (2, 30), f"wrong schedule: {job}")
        reports = self.mail.received["Sales report"] = []
        self.shop.cli("job", "run", REPORT_JOB)
        self.wait_for("the report", lambda: reports)
        require(reports[0] == f"Orders: {len(self.orders())} Revenue: ${sum(self.orders().values()) * PRICE:.2f}", f"wrong report: {reports}")

    def check_unit_tests(self) -> None:
        """The example's own tests pass."""
        self.shop.manage("test", "shop").wait_for_success()

    def summary(self) -> str:
        duplicates = sum(len(self.receipts(order)) - 1 for order in self.orders())
        return (f"{sum(customer.requests for customer in self.customers)} requests ({self.repeated_requests} repeated), "
                f"{len(self.orders())} orders, {duplicates} duplicate receipts")
