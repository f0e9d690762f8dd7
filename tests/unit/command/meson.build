# What of the command is pure: no layer of src either.
sources = files(
  'crontab_test.cpp',
  'line_writer_test.cpp',
  'watchdog_test.cpp',
)
apart = files('keeper_rules_test.cpp', '../../../tools/coterie/keeper/rules.cpp')
uses = [crontab_dep, line_writer_dep, calendar_dep]
