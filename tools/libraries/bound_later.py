#!/usr/bin/env python3
"""Functions that archives use of a C library, for a shared library that is made of them: each goes on to the real one, which is looked
up in that very library when ours is loaded. So a host that has functions of these names keeps them for itself.

usage: bound_later.py OUTPUT.cpp LIBRARY... -- ARCHIVE...
The first library needs the others.
"""

import pathlib
import re
import subprocess
import sys

TEXT = """// Made by tools/libraries/bound_later.py.
#include <algorithm>
#include <array>
#include <cstdio>
#include <cstdlib>

#include <dlfcn.h>

namespace {{
[[gnu::section(".looked_up")]] constexpr char soname[] = "{library}";  // tools/package reads it
constexpr std::array names{{{names}}};
constexpr const char* interposable[] = {{{interposable}}};

[[noreturn]] void missing() {{
  std::fputs("coterie: {library} is missing, or too old: install it\\n", stderr);
  std::abort();
}}
}}  // namespace

extern "C" {{
[[gnu::visibility("hidden")]] std::array<void*, names.size()> {table};
}}

namespace {{
/// RTLD_DEEPBIND keeps the libraries' calls to each other away from the application's functions of the same names. It also
/// bypasses the application's allocator, so it is used only if there is such a function. Sanitizers do not support it.
bool needs_deep_binding() {{
  const auto is_defined = [](const char* name) {{ return ::dlsym(RTLD_DEFAULT, name) != nullptr; }};
  return !is_defined("__sanitizer_report_error_summary") && std::ranges::any_of(interposable, is_defined);
}}

/// Runs before anything can call one of the functions.
[[gnu::constructor(101)]] void bind() {{
  void* const library = ::dlopen(soname, RTLD_NOW | RTLD_LOCAL | (needs_deep_binding() ? RTLD_DEEPBIND : 0));
  for (std::size_t i = 0; i < names.size(); ++i) {{
    void* const found = library == nullptr ? nullptr : ::dlsym(library, names[i]);
    {table}[i] = found != nullptr ? found : reinterpret_cast<void*>(&missing);
  }}
}}
}}  // namespace

#if defined(__x86_64__)
#define GO_ON(place) "endbr64\\n jmp *{table}+" place "(%rip)\\n"
#elif defined(__aarch64__)
#define GO_ON(place) \\
  "hint #34\\n adrp x16, {table}+" place "\\n ldr x16, [x16, :lo12:{table}+" place "]\\n br x16\\n"
#endif
#define FUNCTION(name, place) \\
  asm(".text\\n .balign 16\\n .globl " name "\\n .hidden " name "\\n .type " name ", %function\\n" name ":\\n" GO_ON(place) \\
      ".size " name ", .-" name "\\n");
{functions}
"""


def symbols(*command: str) -> list[list[str]]:
    """Name and kind of each, and where it is defined its place and size."""
    out = subprocess.run(["nm", "-P", *command], check=True, capture_output=True, text=True).stdout
    return [line.split() for line in out.splitlines() if len(line.split()) > 1]


def soname_of(library: str) -> str:
    about = subprocess.run(["readelf", "-d", library], check=True, capture_output=True, text=True).stdout
    soname = re.search(r"SONAME.*\[(.*)\]", about)
    if soname is None:
        sys.exit(f"{library} has no soname")
    return soname[1]


def relocated(libraries: list[str]) -> set[str]:
    """Returns the names that the dynamic loader resolves for these libraries."""
    out = subprocess.run(["readelf", "-rW", *libraries], check=True, capture_output=True, text=True).stdout
    return set(re.findall(r" R_\w+ +[0-9a-f]+ +(\w+)", out))


def main() -> None:
    output, rest = sys.argv[1], sys.argv[2:]
    libraries, archives = rest[:rest.index("--")], rest[rest.index("--") + 1:]
    given = {re.sub("@.*", "", name): kind for library in libraries for name, kind, *_ in symbols("-D", "--defined-only", library)}
    used = sorted({name for name, *_ in symbols("-u", *archives)} & given.keys())
    if any(given[name] not in "TWi" for name in used):
        sys.exit("there are variables among these: " + ", ".join(name for name in used if given[name] not in "TWi"))
    pathlib.Path(output).write_text(TEXT.format(
        table=pathlib.Path(output).stem + "_functions", library=soname_of(libraries[0]), names=", ".join(f'"{name}"' for name in used),
        interposable=", ".join(f'"{name}"' for name in sorted(relocated(libraries) & given.keys())),
        functions="\n".join(f'FUNCTION("{name}", "{8 * i}")' for i, name in enumerate(used))))


if __name__ == "__main__":
    main()
