# What the compiler says to hosts that use the headers wrongly.
test('released_headers', files('headers.py'), suite: 'contract', timeout: 300)

# Changes of the schemas keep released data readable, or fail tools/check.
test('released_schemas', files('schemas.py'), suite: 'contract', timeout: 300)

# The names, the clients and the manual of the previous release keep working. Only the suite `long` repeats the tests of
# its pages.
if is_variable('coterie_command')
  released_environment = {'COTERIE': coterie_command.full_path(), 'CXX': ' '.join(cpp.cmd_array())}
  test('released_interfaces', files('interfaces.py'), suite: 'integration', env: released_environment, depends: coterie_command,
    timeout: 300)
  test('released_clients', files('clients.py'), suite: 'integration', env: released_environment, depends: coterie_command,
    timeout: 300)
  manual_test = {'env': released_environment, 'depends': [coterie_command, libcoterie, failing_new]}
  test('released_manual', files('manual.py'), suite: 'docs', timeout: 900, kwargs: manual_test)
  test('long_released_manual', files('manual.py'), args: '--long', suite: 'long', is_parallel: false, timeout: 7200, kwargs: manual_test)
endif
