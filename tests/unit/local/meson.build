sources = files(
  'cache_contents_test.cpp',
  'cache_table_test.cpp',
  'cache_threads_test.cpp',
  'copy_order_test.cpp',
  'eviction_test.cpp',
  'kept_locks_test.cpp',
  'lane_counts_test.cpp',
  'loans_test.cpp',
  'lock_holds_test.cpp',
  'read_lanes_test.cpp',
)
