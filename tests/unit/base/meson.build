sources = files(
  'envelope_test.cpp',
  'traceparent_test.cpp',
)
