sources = files('gateway_test.cpp')
