sources = files('gateway_test.cpp', 'overload_test.cpp', 'sessions_test.cpp')
