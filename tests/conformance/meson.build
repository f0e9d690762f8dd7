# The same scenarios for every client library, against real nodes. Exit 77 means skipped.
if is_variable('coterie_command')
  conformance_environment = {'COTERIE': coterie_command.full_path()}
  foreach language : ['java', 'python', 'typescript']
    test('conformance_' + language, files('run.py'), args: language, suite: 'integration', env: conformance_environment,
      depends: coterie_command, timeout: 900, priority: 1)
  endforeach
  test('timing_conformance', files('run.py'), args: '--timing', suite: 'timing', env: conformance_environment,
    depends: coterie_command, kwargs: alone)
  test('conformance_managed_cluster', files('managed_cluster.py'), suite: 'integration', env: conformance_environment,
    depends: coterie_command, timeout: 600)
  test('long_clients_upgrade', files('rolling_upgrade.py'), suite: 'long', env: conformance_environment,
    depends: coterie_command, is_parallel: false, timeout: 900)
  test('long_clients_two_failures', files('two_failures.py'), suite: 'long', env: conformance_environment,
    depends: coterie_command, is_parallel: false, timeout: 900)
  test('long_clients_crashed_member', files('crashed_member.py'), suite: 'long', env: conformance_environment,
    depends: coterie_command, is_parallel: false, timeout: 600)
  foreach route : ['direct', 'haproxy']
    test('long_clients_' + route, files('trials.py'), args: route, suite: 'long', env: conformance_environment,
      depends: coterie_command, is_parallel: false, timeout: 1800)
  endforeach
endif
