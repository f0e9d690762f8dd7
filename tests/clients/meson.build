# Each builds its package from src/clients, installs it, and uses it against live nodes. Exit 77 means skipped.
if is_variable('coterie_command')
  foreach language : ['java', 'python', 'typescript']
    test('client_' + language, files(language + '.py'),
      suite: 'integration',
      env: {'COTERIE': coterie_command.full_path()},
      depends: coterie_command,
      timeout: 900,
      priority: 1,
    )
    test('timing_client_' + language, files(language + '.py'), args: '--timing', suite: 'timing',
      env: {'COTERIE': coterie_command.full_path()}, depends: coterie_command, kwargs: alone)
  endforeach
  test('client_python_eager', files('python.py'), args: '--eager', suite: 'integration',
    env: {'COTERIE': coterie_command.full_path()}, depends: coterie_command, timeout: 900)
endif
