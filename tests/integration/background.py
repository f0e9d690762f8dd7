"""A command that runs beside a test until it gets a signal."""

import subprocess

from waiting import TIMEOUT


class background:
    def __init__(self, c, name, *words):
        self.files = [c.folder / f"{id(self)}.{kind}" for kind in ("out", "errors")]
        with open(self.files[0], "wb") as out, open(self.files[1], "wb") as errors:
            self.process = subprocess.Popen(["setpriv", "--pdeathsig", "KILL", "--", *c.command(name, *words)],
                                            stdin=subprocess.DEVNULL, stdout=out, stderr=errors)

    def out(self):
        return self.files[0].read_text()

    def errors(self):
        return self.files[1].read_text()

    def end(self):
        """Its status after SIGTERM, as a shell has it."""
        self.process.terminate()
        status = self.process.wait(TIMEOUT)
        return status if status >= 0 else 128 - status
