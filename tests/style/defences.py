#!/usr/bin/env python3
"""Checks that each defence of docs/reference/threat-model.md has a test that fails without it.

    tests/style/defences.py [PART OF A NAME...]   removes one defence at a time from a private copy of the sources, and builds that
    tests/style/defences.py --look                only checks that each defence is still where this table says
"""

import os
import pathlib
import shutil
import subprocess
import sys
import tempfile
from typing import NamedTuple

ROOT = pathlib.Path(__file__).resolve().parents[2]


class Defence(NamedTuple):
    name: str
    file: str
    code: str
    without: str
    target: str  # to build
    test: list[str]  # to run: of the build folder, or, with .py, of tests/integration


def unit(layer: str, *cases: str) -> tuple[str, list[str]]:
    assert "," not in "".join(cases)  # to Catch2 that is the end of a name
    return f"tests/unit/unit_{layer}", [f"tests/unit/unit_{layer}", *cases]


COMMAND = "tools/coterie/coterie"
DEFENCES = [
    # Who gets in
    Defence("a node without a key is for loopback", "src/runtime/start.cpp", "!o.insecure && !o.has_key() &&", "false &&",
            *unit("runtime", "start refuses what can't work*")),
    Defence("a node without a key admits only its own user", "src/runtime/driver.cpp", ".own_user_only = !opt.insecure,", "",
            COMMAND, ["own_user.py"]),
    Defence("a key file is for its owner", "src/secure/safe_file.cpp", "(about.st_mode & 077) == 0 ||", "true ||",
            *unit("secure", "a key file is for its owner*")),
    Defence("datagrams are authenticated", "src/secure/datagram_guard.cpp",
            "return ok && EVP_DecryptFinal_ex(context_->evp, chars(out) + size, &n) == 1;", "return ok;",
            *unit("secure", "another key*")),
    Defence("streams need a key", "src/secure/tls.cpp", "return setup.purpose_ == tls_setup::purpose::peers ? keys.for_streams(key) : keys.for_control(key);",
            "static const bytes same(key_size); return keys.size() > key ? byte_view(same) : byte_view();", *unit("secure", "without a key in common*")),
    Defence("a certificate alone is not enough", "src/secure/tls.cpp",
            "if (CRYPTO_memcmp(wanted.data(), key_shown_.data() + name.bytes.size(), wanted.size()) != 0)", "if (wanted.empty())",
            *unit("net", "a certificate alone is not enough*")),
    Defence("certificates are checked", "src/secure/tls.cpp", "SSL_VERIFY_PEER | SSL_VERIFY_FAIL_IF_NO_PEER_CERT", "SSL_VERIFY_NONE",
            *unit("net", "the key alone is not enough*")),
    Defence("a node is whom its certificate names", "src/kernel/members/hellos.cpp", "names != nullptr && !is_for(*names, h)",
            "names != nullptr && h.name.empty()", *unit("engine", "a node is whom its certificate names*")),
    Defence("who has a key that was removed is out", "src/secure/tls.cpp", "if (!present.keys_->find(*key_)) return false;", "",
            *unit("net", "other keys leave streams alone until theirs is gone")),
    # What is sent again, and in whose name
    Defence("a datagram counts once", "src/secure/datagram_guard.cpp", "if (!who.first_time(h->number))", "if (!who.first_time(h->number) && h->number == 0)",
            *unit("secure", "datagrams may overtake each other*")),
    Defence("a datagram is for one start of its receiver", "src/secure/datagram_guard.cpp", "if (h->to != half(self_)) {", "if (h->to != half(self_) && h->number == 0) {",
            *unit("secure", "nothing recorded is believed again*")),
    Defence("a node speaks for itself", "src/swim/membership_proofs.cpp", "return proofs_.says_itself(s, s.by.key) ||", "return !s.info.name.empty() ||",
            *unit("swim", "only a node itself says*")),
    Defence("a node accuses in its own name", "src/swim/membership_proofs.cpp", "return proofs_.accuses(s, *key) ||", "return !s.info.name.empty() ||",
            *unit("swim", "a node accuses in its own name*")),
    Defence("nobody says hello in another one's name", "src/kernel/members/hellos.cpp", "!again && !speaks_for_itself(id, h)",
            "!again && h.name.empty() && !speaks_for_itself(id, h)", *unit("engine", "nobody says hello in the name*")),
    Defence("a member has one key for good", "src/machine/registry.cpp", "is_set(c.key) && known->key != c.key)", "is_set(c.key) && known->key != c.key && c.name.empty())",
            *unit("machine", "a member is bound to its first key*")),
    # Who may ask a node
    Defence("the control socket is for its user", "src/runtime/doors/control_names.cpp", "constexpr unsigned for_its_user = 0600;", "constexpr unsigned for_its_user = 0666;",
            *unit("runtime", "the socket is in the home*")),
    Defence("the read-only socket changes nothing", "src/runtime/doors/control.cpp", "if (opt_.read_only && ", "if (opt_.read_only && stats_.get(\"\") != 0 && ",
            COMMAND, ["keys.py"]),
    Defence("web pages change nothing", "src/gateway/monitoring.cpp", "reply_plain(x, 405, ", "reply_plain(x, 200, ", COMMAND, ["http_pages.py"]),
    Defence("slow web clients are cut off", "src/gateway/connection.cpp", "time_to_send = 10s", "time_to_send = 1000s",
            COMMAND, ["http_pages.py"]),
    # What a stranger can cost
    Defence("frames have a length", "src/wire/frame.cpp", "if (h.body_size() > max_body_of(h.kind))", "if (false)",
            *unit("wire", "a frame over its kind's limit*")),
    Defence("silent connections are few", "src/net/transport.cpp", "if (silent_count_ >= opt_.max_silent)", "if (silent_count_ >= opt_.max_silent + 1'000)",
            *unit("net", "connections that say nothing*")),
    Defence("a stranger gets no more than he sends", "src/secure/datagram_guard.cpp", "if (h->what == kind::told || in.size() < overhead + number_size)", "if (h->what == kind::told)",
            *unit("secure", "a stranger gets no more out of a node*")),
    # Keys in wrong places
    Defence("keys are in no core file", "src/secure/keyring.cpp", "::madvise(p, size, MADV_DONTDUMP);", "", *unit("secure", "keys are in memory that no core file*")),
]


def lost() -> list[str]:
    return [d.name for d in DEFENCES if (ROOT / d.file).read_text().count(d.code) != 1]


def passes(build: pathlib.Path, d: Defence) -> bool:
    if d.test[0].endswith(".py"):
        command = [sys.executable, str(ROOT / "tests/integration" / d.test[0]), *d.test[1:]]
    else:
        command = [str(build / d.test[0]), *d.test[1:]]
    return subprocess.run(command, env=os.environ | {"COTERIE": str(build / COMMAND)}, capture_output=True, timeout=900, check=False).returncode == 0


def build(copy: pathlib.Path, target: str) -> None:
    """Uses the options of `tools/test --long`, so that ccache has every unchanged object."""
    script = """source tools/lib.sh
        [ -f build/build.ninja ] || configure "$build" "${release_options[@]}" -Dmerged=true -Dtests=enabled
        compile "$build" "$1" "$1" """
    subprocess.run(["bash", "-c", script, "defences", target], cwd=copy, capture_output=True, text=True, check=True)


def problem_of(copy: pathlib.Path, d: Defence) -> str:
    """Returns an empty string if the test passes with the defence and fails without it."""
    path = copy / d.file
    before = path.read_text()
    try:
        build(copy, d.target)
        if not passes(copy / "build", d):
            return "its test fails even with it"
        path.write_text(before.replace(d.code, d.without))
        build(copy, d.target)
        return "its test passes without it" if passes(copy / "build", d) else ""
    except subprocess.CalledProcessError as e:
        return f"the build failed:\n{e.stdout}{e.stderr}"
    finally:
        path.write_text(before)


def main() -> int:
    if missing := lost():
        print("not where tests/style/defences.py says: " + ", ".join(missing))
        return 1
    if sys.argv[1:] == ["--look"]:
        return 0
    selected = [d for d in DEFENCES if any(part in d.name for part in sys.argv[1:] or [""])]
    if not selected:
        print(__doc__)
        return 2
    failed = 0
    with tempfile.TemporaryDirectory() as folder:
        copy = pathlib.Path(folder, "coterie")
        unwanted = shutil.ignore_patterns("build", "build-*", ".git", "node_modules")
        shutil.copytree(ROOT, copy, symlinks=True, ignore=unwanted)
        for d in selected:
            why = problem_of(copy, d)
            failed += why != ""
            print(f"failed {d.name}: {why}" if why else f"ok     {d.name}", flush=True)
    print(f"{len(selected) - failed} passed, {failed} failed")
    return 1 if failed else 0


if __name__ == "__main__":
    sys.exit(main())
