sources = files(
  'assign_test.cpp',
  'seeds_test.cpp',
  'table_test.cpp',
)
