sources += files(
  'check.cpp',
  'client_commands.cpp',
  'client_lists.cpp',
  'client_locks.cpp',
  'client_polls.cpp',
  'client_renewals.cpp',
  'client_states.cpp',
  'clients.cpp',
  'cursor_rewinds.cpp',
  'passive_applications.cpp',
  'service.cpp',
)
