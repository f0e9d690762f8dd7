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
  'sort.cpp',
  'spelling.cpp',
  'text_encoding.cpp',
  'time_text.cpp',
)
uses = [boost_dep, fmt_dep, tl_expected_dep]
uses_privately = [libxxhash_dep]
