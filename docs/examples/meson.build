# Each example is compiled as a host would compile it, against the public headers and libcoterie alone, and run.
examples = [
  'catalogue_plugin',
  'embed_min',
  'index_from_peer',
  'search_service',
  'session_store',
]
if have_libcoterie
  foreach name : examples
    test('example_' + name, executable('example_' + name, name + '.cpp', dependencies: coterie_dep, override_options: hardly_run),
      suite: 'examples',
      timeout: 60,
    )
  endforeach
  test('example_asio_service',
    executable('example_asio_service', 'asio_service.cpp', dependencies: [coterie_dep, asio_dep], override_options: 'optimization=0'),
    suite: 'examples',
    timeout: 60,
  )
  if add_languages('c', native: false, required: false) and meson.get_compiler('c').has_argument('-std=gnu23')
    c_example = {'dependencies': [coterie_dep, dependency('threads')], 'c_args': '-std=gnu23'}
    c_host = executable('example_c_host', 'c_host.c', kwargs: c_example)
    in_a_new_home = 'home=$(mktemp -d) && "$0" "$home" | grep -x "welcome: ann" && rm -r "$home"'
    test('example_c_host', find_program('sh'), args: ['-c', in_a_new_home, c_host], suite: 'examples', timeout: 60)
    test('example_c_crash_test', files('../../tests/guest/crash_example.py'),
      args: executable('example_c_crash_test', 'c_crash_test.c', kwargs: c_example),
      env: {'PYTHONPATH': meson.project_source_root() / 'tests/integration'},
      suite: 'examples',
      timeout: 120,
    )
    c_service = executable('example_c_service', 'c_service.c', kwargs: c_example)
    if is_variable('coterie_command')
      test('example_c_service', files('../../tests/chaos/c_service.py'), args: c_service, suite: 'chaos',
        env: {'COTERIE': coterie_command.full_path()}, depends: coterie_command, timeout: 300)
    endif
  endif
  # tests/chaos/exceptions.py runs this one, and makes its node fail.
  restarting_host = executable('example_restarting_host', 'restarting_host.cpp', dependencies: coterie_dep, override_options: hardly_run)
  if is_variable('failing_new')
    test('example_restarting_host', exceptions_script, args: ['--host', restarting_host], suite: 'examples', kwargs: exceptions_options)
  endif
  # A server: tests/integration/balancers.py runs it.
  executable('example_web_host', 'web_host.cpp', dependencies: [coterie_dep, boost_dep, dependency('threads')], override_options: hardly_run)
endif
