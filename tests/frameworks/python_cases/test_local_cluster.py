"""LocalCluster's isolation, fault injection and cleanup."""

import os
import pathlib
import tempfile

import pytest

import coterie
from coterie.testing import LocalCluster
from support import PATIENCE, read_until
from waiting import eventually


def is_alive(pid):
    try:
        return pathlib.Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()[0] != "Z"
    except OSError:
        return False


def test_ignores_the_environment_and_cleans_up(monkeypatch, tmp_path):
    (tmp_path / ("x" * 120)).mkdir()
    monkeypatch.setattr(tempfile, "tempdir", str(tmp_path / ("x" * 120)))
    for name in ("API", "NODE", "TOKEN", "APP", "INSTANCE", "SESSIONS"):
        monkeypatch.setenv(f"COTERIE_{name}", f"{tmp_path}/not valid")
    before = dict(os.environ)
    with LocalCluster() as cluster:
        cluster.nodes[0].restart()
        client, pid = cluster.connect(), cluster.nodes[0].pid
        client.values.put("key", "value")
        assert [(one.application, "not valid" in one.instance) for one in client.instances()] == [("default", False)]
        with cluster.as_default(), coterie.connect() as default:
            assert default.values.get("key").text == "value"
    assert dict(os.environ) == before
    assert not is_alive(pid) and not cluster.directory.exists()
    for call in (client.status, cluster.connect, cluster.nodes[0].restart):
        with pytest.raises(coterie.Closed):
            call()


def test_startup_errors(monkeypatch, tmp_path):
    with pytest.raises(coterie.Unavailable, match="(?s)node a exited with status.*--no-such-option"):
        LocalCluster(args=["--no-such-option"])
    with pytest.raises(coterie.BadArgument, match="1, 3 or 5"):
        LocalCluster(2)
    monkeypatch.setenv("COTERIE_BIN", str(tmp_path / "missing"))
    with pytest.raises(FileNotFoundError, match="COTERIE_BIN"):
        LocalCluster()


def test_a_killed_test_process_leaves_nothing_behind(python):
    owner = python("-c", "from coterie.testing import LocalCluster; cluster = LocalCluster(); cluster.nodes[0].freeze();"
                         "print('started', cluster.nodes[0].pid, cluster.directory); input()")
    _, pid, directory = read_until(owner, "started").strip().split(" ", 2)
    assert is_alive(pid)
    owner.kill()
    eventually(lambda: not is_alive(pid) and not os.path.exists(directory))


@pytest.mark.coterie(nodes=3, timeout=PATIENCE)
def test_freeze_kill_and_restart(coterie_cluster, coterie_client):
    assert coterie_client.status().voters == 3
    first = coterie_cluster.leader()
    first.freeze()
    assert coterie_cluster.leader() is not first
    coterie_client.values.put("key", "value")
    first.thaw()
    for node in coterie_cluster.nodes:
        node.kill()
    with pytest.raises(RuntimeError, match="not running"):
        first.freeze()
    for node in coterie_cluster.nodes:
        node.restart()
    assert coterie_cluster.connect(first).values.get("key").text == "value"
