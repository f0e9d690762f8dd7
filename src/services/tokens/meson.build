sources += files(
  'check.cpp',
  'service.cpp',
  'tokens.cpp',
)
