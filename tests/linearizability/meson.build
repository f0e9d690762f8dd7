# Our own linearizability checker: a library for every test that records a history, and check_history for files.
nlohmann_json_for_tests_dep = dependency('nlohmann_json', required: false, allow_fallback: true)
if not nlohmann_json_for_tests_dep.found()
  error('the tests of coterie need nlohmann_json, which is not installed: on Debian and Ubuntu, apt-get install nlohmann-json3-dev')
endif

linearizability_dep = declare_dependency(
  include_directories: tests_include,
  link_with: static_library('linearizability',
    files('checker.cpp', 'history.cpp', 'journal.cpp', 'models.cpp', 'recorded.cpp', 'timeline.cpp'),
    include_directories: tests_include,
    dependencies: [base_dep, nlohmann_json_for_tests_dep],
    override_options: quickly_compiled + merged,
  ),
  dependencies: [base_dep, nlohmann_json_for_tests_dep],
)
# Random histories, for the checker's own tests.
histories_dep = declare_dependency(
  link_with: static_library('linearizability_histories', 'generate.cpp', dependencies: linearizability_dep,
    override_options: quickly_compiled),
  dependencies: linearizability_dep,
)

check_history = executable('check_history', 'main.cpp', dependencies: linearizability_dep, override_options: quickly_compiled)
test('linearizability_verdicts', check_history,
  args: ['--expect', files('histories/verdicts.tsv')],
  suite: 'unit',
  timeout: 60,
)
