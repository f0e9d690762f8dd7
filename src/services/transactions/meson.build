sources += files(
  'check.cpp',
  'service.cpp',
  'transactions.cpp',
)
