# The host and the plugin run under AddressSanitizer, unless the build has chosen its own sanitizers.
if have_libcoterie
  address_sanitizer = []
  if get_option('b_sanitize') == 'none'
    if cpp.links('int main() {}', args: '-fsanitize=address', name: 'a program with AddressSanitizer')
      address_sanitizer = ['-fsanitize=address']
    else
      warning('the test plugin_reload runs without AddressSanitizer, because the compiler lacks its runtime')
    endif
  endif
  reloaded_plugin = shared_module('reloaded_plugin', 'plugin.cpp',
    dependencies: [coterie_dep, asio_dep],
    cpp_args: address_sanitizer,
    link_args: address_sanitizer + ['-Wl,--version-script=' + meson.current_source_dir() / 'plugin.map'],
    link_depends: 'plugin.map',
    override_options: hardly_run,
  )
  plugin_host = executable('plugin_host', 'host.cpp',
    include_directories: tests_include,
    dependencies: [coterie_dep, dependency('threads')],
    cpp_args: address_sanitizer,
    link_args: address_sanitizer,
    override_options: hardly_run,
  )
  test('plugin_reload', plugin_host, args: [reloaded_plugin], suite: 'contract', timeout: 300)
endif
