# What real hosts do, with a node in their process: each of these in a process of its own. The host uses Asio for itself,
# with other settings than the library.
if have_libcoterie
  plugin = shared_module('guest_plugin', 'plugin.cpp', dependencies: coterie_dep)
  guest_host = executable('guest_host', 'host.cpp',
    dependencies: [coterie_dep, asio_dep, dependency('threads'), cpp.find_library('dl', required: false)],
    cpp_args: ['-DASIO_DISABLE_EPOLL'],
    override_options: quickly_compiled,
    export_dynamic: true, # its functions come before those of libraries
  )
  test('guest_host', guest_host, args: [plugin], suite: 'contract', timeout: 300, priority: 1)
endif
