"""Ports of loopback that nobody uses, and that no other test gets while this one runs."""

import random
import socket

# Above those of `coterie bench`, and below those that the kernel gives away: it would do so while a node starts or restarts.
PORTS = range(30_500, 32_768)
claims = []


def claim(port):
    """By the name of an abstract socket, which goes with this process."""
    mine = socket.socket(socket.AF_UNIX)
    try:
        mine.bind(f"\0coterie-test-port-{port}")
        for kind in (socket.SOCK_STREAM, socket.SOCK_DGRAM):
            with socket.socket(type=kind) as s:
                s.bind(("127.0.0.1", port))
    except OSError:
        mine.close()
        return False
    claims.append(mine)
    return True


def free_ports(count):
    found = filter(claim, random.SystemRandom().sample(PORTS, len(PORTS)))
    ports = [port for _, port in zip(range(count), found)]
    if len(ports) < count:
        raise OSError(f"fewer than {count} ports are free from {PORTS[0]} to {PORTS[-1]}")
    return ports
