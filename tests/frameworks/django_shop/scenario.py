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
from deployment import INSTANCES, TIMEOUT, WORKER_INSTANCE, Deployment, Failure, Process
from mail_server import MailServer
from nodes import eventually

REPORT_JOB = "shop/shop.tasks.send_sales_report"
PRICE = 6.5


def require(condition: object, failure: str) -> None:
    if not condition:
        raise Failure(failure)


def stop(*processes: Process) -> None:
    for process in processes:
        process.terminate()
    for process in processes:
        process.wait_for_success()


class Scenario:
    def __init__(self, shop: Deployment, mail: MailServer) -> None:
        self.shop, self.mail = shop, mail
        self.client = shop.enter_context(coterie.connect([shop.folder / instance for instance in INSTANCES], timeout=TIMEOUT, sessions=False))
        self.queue = self.client.queue("shop")
        # The first customer is idle during the faults, so no later write can repair that session.
        self.customers = [Customer(shop.port, f"customer{number}@example.org") for number in range(4)]
        self.idle, *self.active = self.customers
        self.repeated_requests = 0

    def database(self) -> contextlib.closing[sqlite3.Connection]:
        return contextlib.closing(sqlite3.connect(self.shop.source / "shop.sqlite3", timeout=TIMEOUT, isolation_level=None))

    def receipts(self, order: str) -> list[str]:
        return self.mail.received.get(f"Your order {order}", [])

    def wait_for(self, condition: Callable[[], object]) -> None:
        """Waits for the condition, but raises a customer's failure at once."""
        eventually(lambda: any(customer.failure for customer in self.active) or condition())
        for customer in self.active:
            if customer.failure:
                raise customer.failure

    def drain(self) -> None:
        self.wait_for(lambda: (info := self.queue.info()).length + info.active == 0)

    def serve(self, tolerated: str = "") -> None:
        """Waits for another order from each customer. Only the tolerated error may have occurred since the last call."""
        before = {customer: len(customer.orders) for customer in self.active}
        self.wait_for(lambda: all(len(customer.orders) > count for customer, count in before.items()))
        for customer in self.active:
            while customer.errors:
                error = customer.errors.pop()
                require(error == tolerated, f"a request failed: {error}")
                self.repeated_requests += 1

    @contextlib.contextmanager
    def unfinished_tasks(self) -> Iterator[None]:
        with self.mail.stalling():
            self.wait_for(lambda: self.mail.stalled)
            yield

    def check_lock(self) -> None:
        """Two concurrent tasks for an order send one receipt."""
        with self.mail.stalling():
            order = self.idle.buy()
            self.queue.add(json.dumps({"args": [order]}), type="shop.tasks.send_receipt")
            self.wait_for(lambda: self.mail.stalled == 2 or any(lock.waiters for lock in self.client.locks()))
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
        """No request fails while new processes replace old ones on running nodes, and the old worker finishes its tasks."""
        web_servers, worker = list(self.shop.web_servers.values()), self.shop.worker
        with self.unfinished_tasks():
            self.shop.start_web_servers(*INSTANCES)
            self.shop.start_worker()
            worker.terminate()
            worker.wait_for_log("stopping after the running tasks")
            stop(*web_servers)
            require(worker.poll() is None, "the old worker did not wait for its task")
        worker.wait_for_success()
        self.serve()

    def restart_each_instance(self) -> None:
        """No request fails during a rolling restart, in which each node stops and starts with its application."""
        for instance in INSTANCES:
            if instance == WORKER_INSTANCE:
                with self.unfinished_tasks():
                    self.shop.worker.terminate()
                    self.shop.worker.wait_for_log("stopping after the running tasks")
                    stop(self.shop.web_servers[instance])
                    require(self.shop.worker.poll() is None, "the worker did not wait for its task")
                self.shop.worker.wait_for_success()
            else:
                stop(self.shop.web_servers[instance])
            self.shop.wait_for_nodes_to_stop(instance)
            self.shop.start_web_servers(instance)
        self.shop.start_worker()
        self.serve()

    def kill_web_servers(self) -> None:
        """Customers continue after the web servers are killed in the middle of their checkouts, which leaves no unused node."""
        with self.database() as database:
            database.execute("BEGIN IMMEDIATE")  # Blocks the checkouts.
            self.wait_for(lambda: sum(customer.pending.startswith("/checkout") for customer in self.active) >= 2)
            for web_server in self.shop.web_servers.values():
                web_server.crash()
        self.shop.wait_for_nodes_to_stop(*set(INSTANCES) - {WORKER_INSTANCE})
        self.shop.start_web_servers(*INSTANCES)
        self.serve(tolerated="disconnected")

    def kill_web_process(self) -> None:
        """Customers continue after one of gunicorn's processes is killed."""
        self.serve()
        logs = "".join(web_server.log.read_text() for web_server in self.shop.web_servers.values())
        os.kill(next(pid for pid in map(int, re.findall(r"served by <(\d+)>", logs)) if pid in self.shop.processes()), signal.SIGKILL)
        self.serve(tolerated="disconnected")

    def kill_each_node(self) -> None:
        """No request fails while each node is killed in turn, and its application restarts it."""
        for instance in INSTANCES:
            with self.unfinished_tasks():
                self.shop.signal_node(instance, signal.SIGKILL)
            self.shop.wait_for_nodes(instance)
        self.serve()

    def freeze_each_node(self) -> None:
        """With fallback addresses, no request fails while each node is frozen in turn."""
        if "COTERIE_TOKEN" not in self.shop.env:
            self.shop.add_fallbacks()
            self.redeploy()
        for instance in INSTANCES:
            with self.unfinished_tasks():
                self.shop.signal_node(instance, signal.SIGSTOP)
            self.serve()
            self.shop.signal_node(instance, signal.SIGCONT)

    def kill_all_nodes(self) -> None:
        """Customers continue after all nodes are killed with tasks in the queue."""
        with self.unfinished_tasks():
            self.wait_for(lambda: self.queue.info().length)
            for instance in INSTANCES:
                self.shop.signal_node(instance, signal.SIGKILL)
        self.shop.wait_for_nodes(*INSTANCES)
        self.serve(tolerated="status 500")  # A client's session can expire during a slow restart.

    def stop_everything(self) -> None:
        """Stopping the applications leaves no process behind."""
        stop(self.shop.worker)
        stop(*self.shop.web_servers.values())
        eventually(lambda: not self.shop.processes())

    def restart_everything(self) -> None:
        """Customers continue after all applications and nodes have been stopped."""
        self.stop_everything()
        self.shop.start_web_servers(*INSTANCES)
        self.shop.start_worker()
        self.serve(tolerated="disconnected")  # The last requests can outlast the quorum.

    def check_sessions(self) -> None:
        """No session has lost data."""
        for customer in self.active:
            customer.leaving = True
        self.wait_for(lambda: not any(customer.is_alive() for customer in self.active))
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
        require(not self.queue.info().dead, "a task was dead-lettered")
        self.wait_for(lambda: not any(lock.held and not lock.idle for lock in self.client.locks()))

    def check_report(self) -> None:
        """The nightly job is still scheduled, and its report counts each order once."""
        job = self.client.jobs.get(REPORT_JOB)
        require(job and job.next and (job.next.hour, job.next.minute) == (2, 30), f"wrong schedule: {job}")
        reports = self.mail.received["Sales report"] = []
        self.shop.cli("job", "run", REPORT_JOB)
        self.wait_for(lambda: reports)
        require(reports[0] == f"Orders: {len(self.orders())} Revenue: ${sum(self.orders().values()) * PRICE:.2f}", f"wrong report: {reports}")

    def check_unit_tests(self) -> None:
        """The example's own tests pass."""
        self.shop.manage("test", "shop").wait_for_success()

    def summary(self) -> str:
        duplicates = sum(len(self.receipts(order)) - 1 for order in self.orders())
        return (f"{sum(customer.requests for customer in self.customers)} requests ({self.repeated_requests} repeated), "
                f"{len(self.orders())} orders, {duplicates} duplicate receipts")
