# A small company's cluster, with its clocks moved ahead. Exit 77 means skipped.
if is_variable('coterie_command') and have_libcoterie
  clock_shim = shared_library('clock_shim', 'clock_shim.cpp', override_options: ['b_sanitize=none'])
  year_host = executable('year_host', 'host.cpp', dependencies: coterie_dep, override_options: hardly_run)
  year_options = {
    'env': {'COTERIE': coterie_command.full_path(), 'CLOCK_SHIM': clock_shim.full_path(), 'YEAR_HOST': year_host.full_path()},
    'depends': [coterie_command, clock_shim, year_host],
  }
  test('integration_month', files('run.py'), args: ['10', '30'], suite: 'integration', timeout: 900, priority: 1, kwargs: year_options)
  test('long_year', files('run.py'), args: ['--archive', '40', '400'], suite: 'long', timeout: 7200, kwargs: year_options)
endif
