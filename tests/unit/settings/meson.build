sources = files(
  'assign_test.cpp',
  'config_file_test.cpp',
  'seeds_test.cpp',
  'table_test.cpp',
)
