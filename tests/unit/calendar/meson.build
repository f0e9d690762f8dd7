sources = files(
  'bounds_test.cpp',
  'crontab_times_test.cpp',
  'naive_test.cpp',
  'new_rules_test.cpp',
  'next_test.cpp',
  'parse_test.cpp',
  'schedule_test.cpp',
  'zone_test.cpp',
)
