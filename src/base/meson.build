configure_file(input: 'version.hpp.in', output: 'version.hpp', configuration: {'version': meson.project_version()})

sources = files(
  'address.cpp',
  'assert.cpp',
  'bytes.cpp',
  'duration_text.cpp',
  'error.cpp',
  'hash.cpp',
  'memory_budget.cpp',
  'secret_text.cpp',
  'spelling.cpp',
  'time_text.cpp',
)
uses = [fmt_dep, tl_expected_dep]
uses_privately = [libxxhash_dep]
