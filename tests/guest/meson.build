# What real hosts do, with a node in their process: each of these in a process of its own. The host uses Asio for itself,
# with other settings than the library.
if have_libcoterie
  plugin = shared_module('guest_plugin', 'plugin.cpp', dependencies: coterie_dep)
  guest_host = executable('guest_host', 'host.cpp',
    dependencies: [coterie_dep, asio_dep, dependency('threads')],
    cpp_args: ['-DASIO_DISABLE_EPOLL', '-DISOLATED=@0@'.format(isolated.to_int())],
    override_options: quickly_compiled,
    export_dynamic: true, # its functions come before those of libraries
  )
  test('guest_host', guest_host, args: [plugin], suite: 'contract', timeout: 300, priority: 1)
  test('guest_signals', files('signals.py'),
    args: [
      executable('signal_host', 'signal_host.cpp', dependencies: [coterie_dep, dependency('threads')],
        override_options: quickly_compiled),
      libcoterie,
      meson.project_source_root() / 'include',
    ],
    env: {
      'COTERIE': '',
      'PYTHONPATH': meson.project_source_root() / 'tests/integration',
      'SANITIZER': get_option('b_sanitize'),
    },
    suite: 'contract',
    timeout: 300,
  )
  # An application with the real libraries. Its parts are compiled once, and libraries.py links them in several ways.
  libraries_parts = []
  can_link = isolated and get_option('b_sanitize') == 'none'
  foreach header : ['gflags/gflags.h', 'snappy.h', 'lz4.h', 'zstd.h', 'zlib.h', 'bzlib.h']
    can_link = can_link and cpp.has_header(header)
  endforeach
  if can_link
    foreach part : ['main', 'node', 'own', 'flags']
      libraries_parts += static_library('libraries_' + part, 'libraries' / part + '.cpp', include_directories: public_include,
        dependencies: capnp_deps, override_options: 'optimization=0', pic: true)
    endforeach
  endif
  libraries_environment = {
    'CXX': ' '.join(cpp.cmd_array()),
    'COTERIE': '',
    'PYTHONPATH': meson.project_source_root() / 'tests/integration',
  }
  test('guest_libraries', files('libraries.py'), args: [libcoterie, libraries_parts], env: libraries_environment, suite: 'contract',
    timeout: 300)
  test('guest_shipping', files('shipping.py'),
    args: unisolated_library,
    env: libraries_environment + {'SANITIZER': get_option('b_sanitize'), 'GOCACHE': meson.current_build_dir() / 'go-cache'},
    suite: 'contract',
    timeout: 300,
  )
  if is_variable('coterie_command')
    test('guest_allocators', files('allocators.py'),
      args: [
        executable('allocator_host', 'allocator_host.cpp', dependencies: [coterie_dep],
          override_options: quickly_compiled),
        isolated ? shared_module('own_openssl', 'own_openssl.cpp') : [],
      ],
      env: {
        'COTERIE': coterie_command.full_path(),
        'PYTHONPATH': meson.project_source_root() / 'tests/integration',
        'SANITIZER': get_option('b_sanitize'),
      },
      depends: coterie_command,
      suite: 'contract',
      timeout: 300,
    )
  endif
endif
