# Cases are long functions with thousands of temporaries: g++ spends a quarter of its time on arranging them.
long_functions = ['-fno-stack-protector']
if get_option('merged') and cpp.get_id() == 'gcc' # clang does not know these, so tools/tidy leaves them out
  long_functions += ['-fstack-reuse=none', '-fno-lifetime-dse', '-fno-forward-propagate', '-fira-algorithm=priority']
endif

# Catch2 is compiled once; everything with Catch2 tests uses catch_dep and has no main of its own.
catch_main = static_library('catch_main', 'support/catch_main.cpp', dependencies: catch2_dep,
  override_options: ['werror=false', 'optimization=g'])
catch_dep = declare_dependency(
  compile_args: long_functions,
  link_with: catch_main,
  include_directories: include_directories('support'),
  dependencies: catch2_dep,
)
tests_include = include_directories('.')
quickly_compiled = ['optimization=1']  # in half the time; what is tested is compiled as it is used
hardly_run = ['optimization=g']        # a sixth less again, for what computes little and waits for no clock
merge_tests = [find_program('../tools/merge_tests'), '@OUTPUT@', '@INPUT@']
crontab_dep = declare_dependency(
  sources: files('../tools/coterie/commands/crontab.cpp'),
  include_directories: include_directories('../tools/coterie'),
  dependencies: [calendar_dep, base_dep],
)
managed_rules_dep = declare_dependency(
  sources: files('../tools/coterie/managed/node_rules.cpp', '../tools/coterie/managed/process_rules.cpp'),
  include_directories: include_directories('../tools/coterie'),
)
line_writer_dep = declare_dependency(
  sources: files('../tools/coterie/shell/line_writer.cpp'),
  include_directories: include_directories('../tools/coterie'),
)

# Engines in one thread, for tests and measurements of single rules.
nodes_dep = declare_dependency(
  link_with: static_library('test_nodes', 'unit/engine/nodes.cpp', include_directories: tests_include, dependencies: node_dep,
    override_options: quickly_compiled),
  dependencies: node_dep,
)

# A random valid value of everything that has an encoding.
samples_dep = declare_dependency(
  link_with: static_library('test_samples', 'unit/wire/samples.cpp', include_directories: tests_include, dependencies: node_dep,
    cpp_args: long_functions, override_options: hardly_run),
  dependencies: node_dep,
)

# The suite `quick` is what plain tools/test runs. Its tests need only Catch2 and Python, and never skip anything.
# The tests of the suite `timing` depend on real time, so they run alone.
alone = {'is_parallel': false, 'priority': -1, 'timeout': 300}
# The suite `long` runs only when it is named.
add_test_setup('default', exclude_suites: 'long', is_default: not meson.is_subproject())

subdir('linearizability')
subdir('unit')
if not meson.is_cross_build() # A script runs the models, and knows no emulator.
  subdir('model')
endif
subdir('sim')
subdir('limits')
subdir('cycles')
subdir('contract')
subdir('contract_java')
subdir('asio')
subdir('guest')
subdir('plugin')
subdir('integration')
subdir('arm64')
subdir('containers')
subdir('clients')
subdir('conformance')
subdir('year')
subdir('frameworks')
subdir('docs')
subdir('chaos')
subdir('released')
subdir('fuzz')
subdir('bench')
subdir('style')
