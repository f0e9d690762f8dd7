"""The chaos tests run with the product's default timers, and still judge their recorded histories after a missed deadline."""

from nodes import COTERIE, check, cluster, eventually


class default_cluster(cluster):
    """Neither the nodes nor the CLI get the long timers of the other tests."""

    def __init__(self, folder, names="abc"):
        super().__init__(folder, names, timers={})

    def command(self, name, *words):
        return [COTERIE, "--node", str(self.folder / name / "control.sock"), *words]


def check_eventually(what, read, accept=bool, *, within=60, closely=False, seen=""):
    """Reports a wait as a check, so that the test continues if it fails. `seen` is converted to a string only after a failure."""
    try:
        eventually(read, accept, within=within, closely=closely)
    except AssertionError as error:
        return check(what, False, f"{error} {seen}")
    return check(what, True)
