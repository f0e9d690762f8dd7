sources = files(
  'envelope_test.cpp',
  'sort_test.cpp',
  'text_encoding_test.cpp',
  'traceparent_test.cpp',
)
