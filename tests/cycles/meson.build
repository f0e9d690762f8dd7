# The program replaces the allocator, which the sanitizers also do. They do not run the suite `integration`.
cycles = executable('cycles', 'catalog.cpp', 'cycles_test.cpp', 'disk_meter.cpp', 'meters.cpp', 'quiet_node.cpp',
  'repetition.cpp', 'steady_disk.cpp',
  include_directories: tests_include,
  dependencies: [node_dep, store_dep, rocksdb_dep, catch_dep],
  override_options: quickly_compiled + merged,
)
test('cycles', cycles, suite: 'integration', timeout: 300)
