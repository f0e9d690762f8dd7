sources = files(
  'cache_contents.cpp',
  'cache_loads.cpp',
  'cache_table.cpp',
  'copy_order.cpp',
  'entry_marks.cpp',
  'eviction.cpp',
  'kept_locks.cpp',
  'lane_counts.cpp',
  'loans.cpp',
  'lock_holds.cpp',
  'read_lanes.cpp',
  'use_counts.cpp',
)
uses = [base_dep]
