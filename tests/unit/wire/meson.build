sources = files(
  'frame_test.cpp',
  'hostile_test.cpp',
  'log_entry_test.cpp',
  'round_trip_test.cpp',
)
apart = files('allocations.cpp')
uses = [samples_dep, schemas_dep]
