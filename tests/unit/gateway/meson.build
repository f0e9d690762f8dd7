sources = files('batch_test.cpp', 'conditions_test.cpp', 'gateway_test.cpp', 'overload_test.cpp', 'route_budget_test.cpp', 'sessions_test.cpp',
  'shared_streams_test.cpp')
