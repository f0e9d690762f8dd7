sources = files(
  'callbacks_test.cpp',
  'lane_pool_test.cpp',
  'lease_watch_test.cpp',
)
