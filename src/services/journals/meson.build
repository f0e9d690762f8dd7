sources += files(
  'check.cpp',
  'codec.cpp',
  'cursor_gaps.cpp',
  'id_ranges.cpp',
  'index_history.cpp',
  'journal_calls.cpp',
  'journals.cpp',
  'long_appends.cpp',
  'recent_entries.cpp',
  'service.cpp',
  'shared_cursors.cpp',
  'state.cpp',
)
