sources += files(
  'service.cpp',
  'snapshot_calls.cpp',
)
