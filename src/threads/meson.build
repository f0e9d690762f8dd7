sources = files(
  'call_limit.cpp',
  'callback_gate.cpp',
  'callbacks.cpp',
  'forked_descriptors.cpp',
  'host_process.cpp',
  'lane_pool.cpp',
  'lease_watch.cpp',
  'run_pool.cpp',
)
uses = [base_dep]
