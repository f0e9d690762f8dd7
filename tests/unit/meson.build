# One executable a folder. Its meson.build says
#   sources  its files of cases; with none, there is no executable
#   apart    other .cpp files, and cases that can't stand in a namespace (tools/merge_tests)
#   uses     what the tests need beside the layer of that name
#   common   a header that all of them include, where it takes long to read
computing = ['api', 'linearizability', 'local', 'net', 'raft', 'runtime', 'store', 'swim']
# TSan can find nothing in these.
single_threaded = ['calendar', 'raft', 'swim', 'machine', 'wire', 'engine', 'linearizability']
# The cases with this tag are a test of their own, in the suite of that name.
tags = {'api': 'timing', 'net': 'timing', 'secure': 'privileged'}
# The cases with the tag `native` need what qemu lacks: starting their own program again, madvise() flags, sock_diag or SO_RXQ_OVFL.
excluded = meson.is_cross_build() ? '~[.]~[native]' : '~[.]'
foreach folder : ['base', 'calendar', 'zones', 'raft', 'swim', 'machine', 'wire', 'engine', 'local', 'threads', 'store', 'secure', 'net',
  'render', 'gateway', 'settings', 'runtime', 'api', 'command', 'linearizability']
  sources = []
  apart = []
  uses = []
  common = []
  subdir(folder)
  if sources.length() == 0
    continue
  elif get_option('merged')
    sources = custom_target(input: sources, output: folder + '_cases.cpp', command: merge_tests)
    common = []
  endif
  cases = executable('unit_' + folder, sources, apart,
    include_directories: tests_include,
    cpp_pch: common,
    dependencies: [get_variable(folder + '_dep', []), catch_dep] + uses,
    override_options: folder in computing ? quickly_compiled : hardly_run,
  )
  test('unit_' + folder, cases,
    args: excluded + (folder in tags ? '~[@0@]'.format(tags[folder]) : ''),
    suite: ['unit'] + (folder in single_threaded ? ['single_threaded'] : []) + (folder == 'linearizability' ? [] : ['quick']),
    timeout: 300,
  )
  if folder in tags
    test(tags[folder] + '_unit_' + folder, cases, args: '[@0@]'.format(tags[folder]), suite: ['unit', tags[folder]], kwargs: alone)
  endif
endforeach

# What the cores of Raft say, step by step, in files that a person can read.
raft_transcripts = executable('raft_transcripts', 'raft/transcripts.cpp', 'raft/cluster.cpp',
  include_directories: tests_include,
  dependencies: raft_dep,
  override_options: quickly_compiled + merged,
)
test('raft_transcripts', raft_transcripts,
  args: files(
    'raft/transcripts/configuration.txt',
    'raft/transcripts/election.txt',
    'raft/transcripts/leases.txt',
    'raft/transcripts/reads.txt',
    'raft/transcripts/replication.txt',
    'raft/transcripts/snapshot.txt',
    'raft/transcripts/transfer.txt',
  ),
  suite: ['unit', 'quick'],
)
