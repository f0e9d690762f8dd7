#!/usr/bin/env python3
"""Measures idle client sessions on three nodes, and then as many idle leases on three etcd servers.

usage: COTERIE=build/tools/coterie/coterie tests/bench/idle_sessions.py [COUNT]

Each session has its own connection, a TTL of 15 s and a renewal every 5 s. etcd (packages etcd-server and python3-grpcio) gets the same
renewals on one gRPC stream per server. After the measurement, the leader is killed and the surviving sessions are counted."""

import asyncio
import contextlib
import json
import os
import pathlib
import resource
import secrets
import shutil
import subprocess
import sys
import time
import urllib.request

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "integration"))
from nodes import cluster, eventually, workspace  # noqa: E402
from ports import free_ports  # noqa: E402

TTL, PERIOD, MEASURED = 15, 5, 20


class coterie:
    def __init__(self, folder, cleanup):
        self.nodes, self.handles, self.links = cluster(folder, timers={}), {}, {}
        cleanup.callback(self.nodes.end)
        for name in "abc":
            self.nodes.start(name)
        self.nodes.all_ready()
        self.processes = list(self.nodes.nodes.values())

    async def post(self, client, server, path, body=""):
        if (client, server) not in self.links:
            self.links[client, server] = await asyncio.open_unix_connection(self.nodes.folder / "abc"[server] / "api.sock")
        reader, writer = self.links[client, server]
        header = f"Coterie-Session: {self.handles[client]}\r\n" if client in self.handles else ""
        try:
            writer.write(f"POST /v1/{path} HTTP/1.1\r\nHost: localhost\r\n{header}Content-Length: {len(body)}\r\n\r\n{body}".encode())
            await reader.readuntil(b"\r\n\r\n")
            return json.loads(await reader.readuntil(b"\n"))
        except (OSError, EOFError) as error:
            self.links.pop((client, server))[1].close()
            raise OSError from error

    async def open(self, client, server):
        self.handles[client] = (await self.post(client, server, "sessions", json.dumps({"key": secrets.token_hex(16)})))["handle"]

    async def renew(self, client, server):
        return "valid_ms" in await self.post(client, server, "session/renew")

    def leader(self):
        return "abc".index(self.nodes.leader())

    def log_index(self):
        return self.nodes.json("a", "status")["commit_index"]

    def count(self, server):
        return len(self.nodes.json("abc"[server], "instances"))


class etcd:
    def __init__(self, folder, cleanup):
        import grpc.aio
        urls = [f"http://127.0.0.1:{port}" for port in free_ports(6)]
        self.urls, peers, self.processes = urls[:3], urls[3:], []
        for i in range(3):
            self.processes.append(cleanup.enter_context(subprocess.Popen(
                ["etcd", f"--name={i}", f"--data-dir={folder}/{i}", f"--listen-client-urls={urls[i]}", f"--advertise-client-urls={urls[i]}",
                 f"--listen-peer-urls={peers[i]}", f"--initial-advertise-peer-urls={peers[i]}",
                 "--initial-cluster=" + ",".join(f"{k}={peer}" for k, peer in enumerate(peers))], stderr=subprocess.DEVNULL)))
            cleanup.callback(self.processes[-1].kill)
        eventually(lambda: all(self.post(i, "maintenance/status").get("leader") for i in range(3)))
        self.channels = [grpc.aio.insecure_channel(url.removeprefix("http://"), [("grpc.enable_http_proxy", 0)]) for url in self.urls]
        self.streams, self.turns, self.errors = {}, [asyncio.Lock() for _ in range(3)], (grpc.RpcError, asyncio.InvalidStateError)

    def post(self, server, path):
        with contextlib.suppress(OSError):
            return json.load(urllib.request.build_opener(urllib.request.ProxyHandler({})).open(f"{self.urls[server]}/v3/{path}", b"{}", 10))
        return {}

    @staticmethod
    def lease_id(client):
        """Returns the id as a varint of three bytes."""
        return bytes([client & 127 | 128, client >> 7 & 127 | 128, (client >> 14) + 1])

    async def open(self, client, server):
        await self.channels[server].unary_unary("/etcdserverpb.Lease/LeaseGrant")(bytes([8, TTL, 16]) + self.lease_id(client))

    async def renew(self, client, server):
        async with self.turns[server]:
            if server not in self.streams or self.streams[server].done():
                self.streams[server] = self.channels[server].stream_stream("/etcdserverpb.Lease/LeaseKeepAlive")()
            with contextlib.suppress(*self.errors):
                await self.streams[server].write(b"\x08" + self.lease_id(client))
                return bool(await self.streams[server].read())
        return False

    def leader(self):
        return next(i for i in range(3) if (status := self.post(i, "maintenance/status"))["leader"] == status["header"]["member_id"])

    def log_index(self):
        return int(self.post(0, "maintenance/status")["raftIndex"])

    def count(self, server):
        return len(self.post(server, "lease/leases").get("leases", []))


def cpu_seconds(process):
    return sum(map(int, pathlib.Path(f"/proc/{process.pid}/stat").read_text().split()[13:15])) / os.sysconf("SC_CLK_TCK")


def resident_mib(process):
    return int(pathlib.Path(f"/proc/{process.pid}/statm").read_text().split()[1]) * resource.getpagesize() >> 20


async def keep_alive(system, client, count, renewals):
    await asyncio.sleep(2 * PERIOD * client / count)
    server = client % 3
    await system.open(client, server)
    while True:
        due = time.monotonic() + PERIOD
        with contextlib.suppress(OSError):
            if system.processes[server].returncode is None and await system.renew(client, server):
                renewals.append(time.monotonic())
                await asyncio.sleep(due - time.monotonic())
                continue
        server = (server + 1 + client // 3 % 2) % 3
        await asyncio.sleep(0.1)


async def measure(kind, count):
    with workspace() as folder, contextlib.ExitStack() as cleanup:
        system, renewals = kind(folder, cleanup), []
        clients = [asyncio.create_task(keep_alive(system, client, count, renewals)) for client in range(count)]
        await asyncio.sleep(4 * PERIOD)
        index, before, start = system.log_index(), list(map(cpu_seconds, system.processes)), time.monotonic()
        await asyncio.sleep(MEASURED)
        took, leader = time.monotonic() - start, system.leader()
        print(f"{kind.__name__}: {system.log_index() - index} log entries, {sum(at > start for at in renewals) / took:.0f} renewals/s")
        for i, process in enumerate(system.processes):
            print(f"  {'leader  ' if i == leader else 'follower'} {(cpu_seconds(process) - before[i]) / took:6.1%} of a core, {resident_mib(process)} MiB")
        system.processes[leader].kill()
        system.processes[leader].wait()
        await asyncio.sleep(TTL + 2 * PERIOD)
        print(f"  {system.count((leader + 1) % 3)} of {count} are alive after the leader was killed", flush=True)
        for client in clients:
            client.cancel()


if __name__ == "__main__":
    resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)
    for measured in (coterie, etcd) if shutil.which("etcd") else (coterie,):
        asyncio.run(measure(measured, int(sys.argv[1]) if len(sys.argv) > 1 else 10_000))
