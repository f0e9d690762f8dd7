sources = files(
  'check.cpp',
  'digest.cpp',
  'machine.cpp',
  'record.cpp',
  'registry.cpp',
)
uses = [calendar_dep, base_dep]
