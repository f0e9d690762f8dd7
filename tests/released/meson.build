# What the compiler says to hosts that use the headers wrongly.
test('released_headers', files('headers.py'), suite: 'contract', timeout: 300)

# Changes of the schemas keep released data readable, or fail tools/check.
test('released_schemas', files('schemas.py'), suite: 'contract', timeout: 300)

# A host that was written for the first release compiles with today's headers, and runs. One that was built with a later
# one runs with today's library.
if have_libcoterie
  test('released_host',
    executable('released_host', 'host.cpp', include_directories: public_include, link_with: libcoterie,
      dependencies: dependency('threads'), override_options: hardly_run),
    suite: 'contract',
    timeout: 120,
  )
  test('released_program', files('host.py'),
    suite: 'integration',
    env: {'LIBRARY': libcoterie.full_path()},
    depends: libcoterie,
    timeout: 120,
  )
endif
if is_variable('coterie_command')
  test('released_interfaces', files('interfaces.py'),
    suite: 'integration',
    env: {'LIBRARY': libcoterie.full_path(), 'COTERIE': coterie_command.full_path()},
    depends: [libcoterie, coterie_command],
    timeout: 120,
  )
endif
