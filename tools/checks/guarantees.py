"""The check `guarantees` of tools/check: every guarantee and edge case of the manual has a test that CI runs.

tests/guarantees.txt ties the statements to their tests, and describes its own format. A service's page may have at most
seven guarantees.
"""

import dataclasses
import pathlib
import re
from collections.abc import Callable, Iterator

Say = Callable[[pathlib.Path, int, str], None]

TABLE = "tests/guarantees.txt"
SERVICES = "docs/services"
GUARANTEES, EDGE_CASES = "Guarantees", "Edge cases"
FAILURE_MODES = "failure-modes.md"  # Each of its sections and subsections is checked like a section "Guarantees".
MAX_GUARANTEES = 7

# Directory -> how its files declare the test NAME, and how its meson.build lists the file STEM for `tools/test --ci`.
# Catch2 skips cases with a tag such as [.slow]. The directories without a second pattern run all their files.
CATCH2 = r'^TEST_CASE(_METHOD)?\((\w+,)?\s*"NAME"(?!,\s*"[^"]*\[\.)'
SCRIPT = r'\b(check|same)\(f?"NAME"'
SUITES: dict[str, tuple[str, str | None]] = {
    "tests/unit/*": (CATCH2, r"'STEM\.cpp'"),
    "tests/contract": (CATCH2, r"'STEM'"),
    "tests/sim": (r'"NAME ?"', r"^world_sources = files\([^)]*'STEM\.cpp'"),
    "tests/integration": (SCRIPT, r"^scripts = \[[^]]*'STEM\.py'"),
    "tests/chaos": (SCRIPT, r"(files\('STEM\.py'\)|\bSTEM_script), suite: 'chaos'"),
    "tests/conformance/scenarios": (r"^@scenario\(.*\n(?:[ }].*\n)*def NAME\(", None),
    "tests/conformance/protocol": (r"^@rule\(.*\n(?:[ }].*\n)*def NAME\(", None),
    "tests/clients/python_cases": (r"^def (?=test_)NAME\(", None),
}


@dataclasses.dataclass(frozen=True)
class Statement:
    page: pathlib.Path
    line: int
    section: str
    opening: str  # Its first line, without markup.


@dataclasses.dataclass
class Entry:
    line: int
    page: pathlib.Path
    name: str
    tests: int = 0

    def names(self, statement: Statement) -> bool:
        return statement.page == self.page and re.match(re.escape(self.name) + r"(?![\w-])", statement.opening) is not None


def plain(line: str) -> str:
    return re.sub(r"^[-#|] *#* *|\]\([^)]*\)|[\[*`]", "", line)


def pages(root: pathlib.Path) -> list[pathlib.Path]:
    """Returns the README, the services' pages, and the reference pages that are named after a service."""
    services = sorted((root / SERVICES).glob("*.md"))
    references = [root / "docs/reference" / page.name for page in services]
    return [page for page in (root / "README.md", *services, *references) if page.is_file()]


def statements(page: pathlib.Path) -> Iterator[Statement]:
    """Yields the list items, table rows, paragraphs and subsections of the page's sections "Guarantees" and "Edge cases"."""
    lines = page.read_text(encoding="utf-8").splitlines()
    section, level, in_subsection, in_code = "", 0, False, False  # Outside of such a section, the level is 0.
    for number, (previous, line, following) in enumerate(zip(["", *lines], lines, [*lines[1:], ""]), 1):
        heading = None if in_code else re.match(r"(#+) ", line)
        if heading and (not level or len(heading[1]) <= level or page.name == FAILURE_MODES):
            section = plain(line)
            is_checked = section in (GUARANTEES, EDGE_CASES) or (page.name == FAILURE_MODES and heading[1] != "#")
            level, in_subsection = len(heading[1]) if is_checked else 0, False
        elif heading:
            in_subsection = True
            yield Statement(page, number, section, plain(line))
        elif level and not in_subsection and not in_code and line[:1].strip():
            is_table_head = line.startswith("|-") or following.startswith("|-")
            if not is_table_head and (line.startswith(("- ", "|")) or not previous or previous.startswith(("#", "|"))):
                yield Statement(page, number, section, plain(line))
        in_code ^= line.startswith("```")


def fault_of_test(root: pathlib.Path, file: str, name: str) -> str | None:
    """Returns why CI does not run this test, or None if it does."""
    path = root / file
    if not path.is_file():
        return f"{file} does not exist"
    suite = next((patterns for directory, patterns in SUITES.items() if path.parent in root.glob(directory)), None)
    if not suite:
        return f"{file} is in none of {', '.join(SUITES)}"
    declaration, listing = suite
    if not re.search(declaration.replace("NAME", re.escape(name)), path.read_text(encoding="utf-8"), re.M):
        return f"{file} has no test '{name}' that runs by default"
    if listing and not re.search(listing.replace("STEM", path.stem), path.with_name("meson.build").read_text(encoding="utf-8"), re.M):
        return f"{file} is not among the files that its meson.build lists for tools/test --ci"
    return None


def read_table(root: pathlib.Path, say: Say) -> list[Entry]:
    """Returns the table's entries, and reports the faults of its tests."""
    table = root / TABLE
    entries: list[Entry] = []
    for number, line in enumerate(table.read_text(encoding="utf-8").splitlines() if table.exists() else [], 1):
        if not line or line.lstrip().startswith("#"):
            continue
        file, _, name = line.strip().partition(": ")
        if not name or (line.startswith(" ") and not entries):
            say(table, number, "cannot be read: write 'PAGE: STATEMENT', and below it an indented 'FILE: TEST' for each test")
        elif not line.startswith(" "):
            entries.append(Entry(number, root / file, name))
        else:
            entries[-1].tests += 1
            if fault := fault_of_test(root, file, name):
                say(table, number, f"{fault}: name a test that CI runs")
    return entries


def check_guarantees(root: pathlib.Path, say: Say) -> None:
    entries = read_table(root, say)
    found = [statement for page in pages(root) for statement in statements(page)]
    for entry in entries:
        if (count := sum(map(entry.names, found))) != 1:
            say(root / TABLE, entry.line, f"{count} guarantees of {entry.page.name} begin with '{entry.name}': name exactly one")
    for statement in found:
        if not any(entry.tests and entry.names(statement) for entry in entries):
            say(statement.page, statement.line, f"no test is tied to '{statement.opening[:40]}': add one to {TABLE}, or move it out of {statement.section}")
    for page in sorted((root / SERVICES).glob("*.md")):
        guarantees = [statement for statement in found if statement.page == page and statement.section == GUARANTEES]
        if len(guarantees) > MAX_GUARANTEES:
            say(page, guarantees[MAX_GUARANTEES].line, f"has {len(guarantees)} guarantees: keep {MAX_GUARANTEES}, and move the rest to {EDGE_CASES}")
