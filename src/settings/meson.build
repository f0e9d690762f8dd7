sources = files(
  'assign.cpp',
  'check.cpp',
  'environment.cpp',
  'record.cpp',
  'table.cpp',
  'words.cpp',
)
uses = [base_dep]
