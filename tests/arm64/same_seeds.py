#!/usr/bin/env python3
"""A simulator seed means the same run on both architectures. A difference usually comes from two random draws in one call's arguments.

usage: NATIVE_BUILD=DIRECTORY EMULATOR=PROGRAM same_seeds.py ARM64_SIMULATOR
"""

import os
import re
import subprocess
import sys

MODES = ["--seeds 12", "--queues --first 1001 --seeds 3", "--values --seeds 3", "--clients --reloads --first 1001 --seeds 3",
         "--founding --seeds 6", "--pairs --seeds 3", "--matrix --seeds 3", "--lasting --drift --seeds 3"]


def hashes(simulator, mode):
    output = subprocess.check_output([*simulator, *mode.split(), "--once", "--progress"], stderr=subprocess.STDOUT, text=True)
    found = re.findall(r"\b[0-9a-f]{16}\b", output)
    assert len(found) == int(mode.split()[-1]), output
    return found


failed = 0
for mode in MODES:
    native, emulated = hashes([os.environ["NATIVE_BUILD"] + "/tests/sim/sim"], mode), hashes([os.environ["EMULATOR"], sys.argv[1]], mode)
    if native != emulated:
        failed += 1
        print(f"failed sim {mode}: {native} on x86-64, but {emulated} on ARM64", flush=True)
print(f"{len(MODES) - failed} passed, {failed} failed")
sys.exit(failed != 0)
