# The documented limits, reached; a tenth of them in each run of the tests. By hand with `--part 1`, which takes minutes and
# some GiB of memory.
test('limits_engine',
  executable('limits_engine', 'engine.cpp', include_directories: tests_include, dependencies: nodes_dep),
  suite: 'sim',
  args: ['--part', '0.1'],
  timeout: 300,
)
if have_libcoterie
  host = executable('limits_host', 'host.cpp', include_directories: tests_include, dependencies: coterie_dep,
    override_options: quickly_compiled)
  # Its sessions have a TTL of one second. Beside other tests, a node can wait that long for the CPU or the disk.
  test('limits_host', host, suite: 'integration', args: ['--part', '0.1', 'locks', 'listeners', 'jobs', 'journals'], timeout: 300,
    is_parallel: false, priority: -1)
  # Less of these: all of it takes a quarter of an hour, and 35 GiB of the disk.
  test('limits_values', host, suite: 'integration', args: ['--part', '0.01', 'keys', 'mebibytes', 'room'], timeout: 300,
    is_parallel: false, priority: -1)
endif
