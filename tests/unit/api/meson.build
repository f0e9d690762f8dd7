sources = files(
  'activity_test.cpp',
  'fatal_errors_test.cpp',
  'files_test.cpp',
  'flood_test.cpp',
  'jobs_test.cpp',
  'kv_test.cpp',
  'node_test.cpp',
  'nodes_test.cpp',
  'shared_home_test.cpp',
  'shares_test.cpp',
)
apart = files('held_test.cpp')
