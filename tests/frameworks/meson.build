# The clients' back ends and test fixtures with the real frameworks, and the Django example. Exit status 77 means skipped.
if is_variable('coterie_command')
  framework_test = {'env': {'COTERIE': coterie_command.full_path()}, 'depends': coterie_command, 'timeout': 900, 'priority': 1}
  foreach language : ['java', 'python', 'typescript']
    test('frameworks_' + language, files(language + '.py'), suite: 'integration', kwargs: framework_test)
    test('long_frameworks_' + language, files(language + '.py'), args: '--long', suite: 'long', kwargs: framework_test)
  endforeach
  test('timing_frameworks_python', files('python.py'), args: '--timing', suite: 'timing', kwargs: framework_test + alone)
  django_shop = files('django_shop/run.py')
  test('django_shop', django_shop, suite: 'integration', kwargs: framework_test)
  test('long_django_shop', django_shop, args: ['--rounds', '3'], suite: 'long', kwargs: framework_test)
  test('long_django_shop_defects', django_shop, args: '--defects', suite: 'long', kwargs: framework_test)
  test('deploys', files('deploys.py'), suite: 'integration', kwargs: framework_test)
  test('long_deploys', files('deploys.py'), args: '--timing', suite: 'long', kwargs: framework_test + {'is_parallel': false})
  test('long_systemd_deploys', files('systemd_deploys.py'), suite: 'long', env: framework_test['env'], depends: coterie_command,
    is_parallel: false, timeout: 3600)
endif
