sources = files(
  'assign.cpp',
  'check.cpp',
  'config_file.cpp',
  'environment.cpp',
  'record.cpp',
  'seeds.cpp',
  'table.cpp',
  'text_file.cpp',
  'toml.cpp',
)
uses = [base_dep]
uses_privately = [tomlplusplus_dep.partial_dependency(compile_args: true, includes: true)]
