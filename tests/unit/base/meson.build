sources = files(
  'traceparent_test.cpp',
  'wide_variant_test.cpp',
)
