# The documented limits, reached; a tenth of them in the suite `long`. By hand with `--part 1`, which takes minutes and
# some GiB of memory.
test('limits_engine',
  executable('limits_engine', 'engine.cpp', include_directories: tests_include, dependencies: nodes_dep),
  suite: 'long',
  args: ['--part', '0.1'],
  kwargs: alone,
)
if have_libcoterie
  host = executable('limits_host', 'host.cpp', include_directories: tests_include, dependencies: coterie_dep,
    override_options: quickly_compiled)
  test('limits_host', host, suite: 'long', args: ['--part', '0.1', 'locks', 'listeners', 'jobs', 'journals'], kwargs: alone)
  # Less of these: all of it takes a quarter of an hour, and 35 GiB of the disk.
  test('limits_values', host, suite: 'long', args: ['--part', '0.01', 'keys', 'mebibytes', 'room'], kwargs: alone)
endif
