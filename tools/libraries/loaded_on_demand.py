#!/usr/bin/env python3
"""Stand-ins for all that archives use of shared libraries, so that the linker leaves these out of the command. A function's stand-in
has its library loaded when it is first called (tools/coterie/shell/libraries.cpp). That of a constant is filled then.

usage: loaded_on_demand.py OUTPUT.cpp [LIBRARY...] -- ARCHIVE...
"""

import pathlib
import re
import sys

from bound_later import soname_of, symbols

TEXT = r"""// Made by tools/libraries/loaded_on_demand.py.
#include <array>

#include "shell/libraries.hpp"

// coterie_first_call keeps the registers in which a function gets its arguments.
#if defined(__x86_64__)
#define PAGE "4096"
#define GO_ON(name, place, library) \
  "endbr64\n movq " place "(%rip), %r11\n testq %r11, %r11\n jz 1f\n jmp *%r11\n" \
  "1: movl $" library ", %r11d\n call coterie_first_call\n jmp " name "\n"
asm(R"(.pushsection .text
coterie_first_call:
  .irp r, rdi, rsi, rdx, rcx, r8, r9, r10, rax; pushq %\r; .endr
  subq $128, %rsp
  .irp n, 0, 1, 2, 3, 4, 5, 6, 7; movups %xmm\n, 16 * \n(%rsp); .endr
  movl %r11d, %edi
  call coterie_load_library
  .irp n, 0, 1, 2, 3, 4, 5, 6, 7; movups 16 * \n(%rsp), %xmm\n; .endr
  addq $128, %rsp
  .irp r, rax, r10, r9, r8, rcx, rdx, rsi, rdi; popq %\r; .endr
  ret
.popsection)");
#elif defined(__aarch64__)
#define PAGE "65536"
#define GO_ON(name, place, library) \
  "hint #34\n adrp x16, " place "\n ldr x16, [x16, :lo12:" place "]\n cbz x16, 1f\n br x16\n" \
  "1: mov x16, #" library "\n adr x17, " name "\n b coterie_first_call\n"
asm(R"(.pushsection .text
.balign 4
coterie_first_call:
  sub sp, sp, #224
  .irp n, 0, 1, 2, 3, 4, 5, 6, 7; str q\n, [sp, #16 * \n]; str x\n, [sp, #128 + 8 * \n]; .endr
  stp x8, x17, [sp, #192]
  str x30, [sp, #208]
  mov x0, x16
  bl coterie_load_library
  .irp n, 0, 1, 2, 3, 4, 5, 6, 7; ldr q\n, [sp, #16 * \n]; ldr x\n, [sp, #128 + 8 * \n]; .endr
  ldp x8, x17, [sp, #192]
  ldr x30, [sp, #208]
  add sp, sp, #224
  br x17
.popsection)");
#endif

#define HIDDEN(name) ".globl " name "\n .hidden " name "\n"
#define PAGES(name, size) \
  asm(".pushsection .bss\n .balign " PAGE "\n" HIDDEN(name) name ": .zero " size "\n .balign " PAGE "\n .popsection");
#define CONSTANT(name, place) asm(HIDDEN(name) ".set " name ", " place);
#define FUNCTION(name, place, library) \
  asm(".pushsection .text\n .balign 16\n" HIDDEN(name) ".type " name ", %function\n" name ":\n" GO_ON(name, place, library) \
      ".size " name ", .-" name "\n .popsection");

namespace coterie::command {{
{libraries}
std::span<late_library> late_libraries() {{
  static constinit std::array<late_library, {count}> all{{{{{all}}}}};
  return all;
}}

}}  // namespace coterie::command
"""

LIBRARY = """
[[gnu::section(".looked_up")]] constexpr char name_{n}[] = "{soname}";
constexpr late_symbol symbols_{n}[]{{{symbols}}};
extern "C" std::byte coterie_places_{n}[];
PAGES("coterie_places_{n}", "{size}")
{stand_ins}
"""

# Tables of virtual functions, what describes a type, and what RocksDB names as a constant: kDefaultColumnFamilyName.
CONSTANT = re.compile(r"_ZT[VIS]|_ZN.*\dk[A-Z]")


def used_of(library: str, wanted: set[str]) -> dict[str, int]:
    """Names, with the size of a constant or zero for a function. None where a variable is among them, for its copy would not change
    with it: such a library is linked as usual."""
    functions, constants = {}, {}
    for versioned, kind, *numbers in symbols("-D", "--defined-only", library):
        name = versioned.partition("@")[0]
        if name not in wanted or kind == "W":  # what the library happens to have of the standard library's templates
            continue
        if kind in "Ti":
            functions[name] = 0
        elif kind == "R" or CONSTANT.match(name):
            constants[name] = int(numbers[1], 16)
        else:
            print(f"each command will load {library}, for its variable {name} is used", file=sys.stderr)
            return {}
    return constants | functions


def text_of(n: int, library: str, used: dict[str, int]) -> str:
    at, rows, stand_ins = 0, [], []
    for name, size in used.items():
        place = f"coterie_places_{n}+{at}"
        rows.append(f'{{"{name}", {at}, {size}}}')
        stand_ins.append(f'CONSTANT("{name}", "{place}")' if size else f'FUNCTION("{name}", "{place}", "{n}")')
        at += (size + 15) // 16 * 16 if size else 8
    return LIBRARY.format(n=n, soname=soname_of(library), symbols=",\n  ".join(rows), size=at, stand_ins="\n".join(stand_ins))


def main() -> None:
    output, rest = sys.argv[1], sys.argv[2:]
    libraries, archives = rest[:rest.index("--")], rest[rest.index("--") + 1:]
    wanted = {name for name, *_ in symbols("-u", *archives)} - {name for name, *_ in symbols("--defined-only", *archives)}
    late = [(library, used) for library in libraries if (used := used_of(library, wanted))]
    pathlib.Path(output).write_text(TEXT.format(
        libraries="".join(text_of(n, library, used) for n, (library, used) in enumerate(late)), count=len(late),
        all=", ".join(f"{{name_{n}, symbols_{n}, coterie_places_{n}}}" for n in range(len(late)))))


if __name__ == "__main__":
    main()
