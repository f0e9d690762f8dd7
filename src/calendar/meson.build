sources = files(
  'bounds.cpp',
  'crontab_times.cpp',
  'expression.cpp',
  'parse.cpp',
  'schedule.cpp',
  'zone.cpp',
)
uses = [base_dep]
