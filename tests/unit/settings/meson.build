sources = files(
  'assign_test.cpp',
  'table_test.cpp',
)
