# What a clustered Java plugin expects, checked against managed nodes. Exit 77 means skipped.
if is_variable('coterie_command')
  test('long_contract_java', files('run.py'), suite: 'long', env: {'COTERIE': coterie_command.full_path()},
    depends: coterie_command, is_parallel: false, timeout: 1200)
endif
