sources += files(
  'check.cpp',
  'codec.cpp',
  'journal_calls.cpp',
  'journals.cpp',
  'service.cpp',
  'shared_cursors.cpp',
  'state.cpp',
)
