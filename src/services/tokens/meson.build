sources += files(
  'check.cpp',
  'service.cpp',
  'token_expiry.cpp',
  'tokens.cpp',
)
