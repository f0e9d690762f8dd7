sources = files('conditions_test.cpp', 'gateway_test.cpp', 'overload_test.cpp', 'sessions_test.cpp')
