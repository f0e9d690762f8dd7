sources = files(
  'wide_variant_test.cpp',
)
