# How gossip scales: a program of its own, for it takes its size from the command line and measures whole networks.
benchmark('swim_scale', executable('swim_scale', 'swim_scale.cpp',
  include_directories: tests_include,
  dependencies: swim_dep,
  build_by_default: false,
))

# The simulated targets of docs/internals/membership.md 4, and smaller forms of them as a test.
swim_targets = executable('swim_targets', 'swim_targets.cpp',
  include_directories: tests_include,
  dependencies: node_dep,
)
test('swim_targets', swim_targets, suite: 'sim', timeout: 180,
  args: ['--reduced', 'restart', 'joins', 'leave', 'sick', 'starved', 'scale', 'scale_one', 'crashes', 'partition'])

# Very many boots; a smaller number is in unit_swim.
benchmark('genesis_bulk', executable('genesis_bulk', 'genesis_bulk.cpp',
  include_directories: tests_include,
  dependencies: swim_dep,
  build_by_default: false,
), timeout: 600)

# The store beside the bare disk: forks, so a program of its own as well.
benchmark('log_bench', executable('log_bench', 'log_bench.cpp',
  include_directories: tests_include,
  dependencies: [store_dep, base_dep],
  build_by_default: false,
), timeout: 300)

# A journal's delay and CPU time in embedded nodes. It forks, and takes a directory: see its first lines.
if is_variable('coterie_dep')
  executable('embedded_journal', 'embedded_journal.cpp',
    dependencies: [coterie_dep, dependency('threads')],
    build_by_default: false,
  )
endif

subdir('peers')
subdir('features')

# What a leader sends to thousands of members, most of which are simulated.
benchmark('leader_scale', executable('leader_scale', 'leader_scale.cpp',
  include_directories: tests_include,
  dependencies: nodes_dep,
  build_by_default: false,
), timeout: 600)
