sources += files(
  'check.cpp',
  'codec.cpp',
  'kv.cpp',
  'kv_draft.cpp',
  'kv_pace.cpp',
  'kv_reads.cpp',
  'kv_texts.cpp',
  'kv_watches.cpp',
  'kv_writes.cpp',
  'recent_texts.cpp',
  'service.cpp',
  'state.cpp',
)
