sources = files('documents_test.cpp')
