# The layers, from the bottom up: each may use only what its meson.build names, and tools/check holds its includes to
# the same. A folder's meson.build says
#   sources         its .cpp files; with none, the layer is headers only
#   uses            what its headers need, passed on to whoever uses the layer
#   uses_privately  what only its .cpp files need
layers = ['base', 'calendar', 'zones', 'raft', 'swim', 'machine', 'wire', 'kernel', 'services', 'node', 'local', 'threads', 'store',
  'secure', 'net', 'render', 'gateway', 'settings', 'runtime', 'api']
service_names = ['clients', 'jobs', 'journals', 'kv', 'locks', 'messages', 'queues', 'snapshots', 'tokens', 'transactions']

# Compiles up to this many files of a layer as one: a first build is much faster, and a later one slower.
merged = get_option('merged') ? ['unity=on', 'unity_size=80'] : []

src_include = include_directories('.', '../include')
layer_libraries = []
subdir('node/schemas')

foreach layer : layers
  sources = []
  uses = []
  uses_privately = []
  subdir(layer)
  link_with = []
  if sources.length() > 0
    link_with = static_library('coterie_' + layer, sources,
      include_directories: src_include,
      dependencies: uses + uses_privately,
      gnu_symbol_visibility: 'hidden',
      pic: true,
      cpp_pch: layer in ['kernel', 'services', 'node'] and not get_option('merged') ? 'kernel/precompiled.hpp' : [],
      override_options: merged,
    )
    layer_libraries += link_with
  endif
  set_variable(layer + '_dep', declare_dependency(
    include_directories: src_include,
    link_with: link_with,
    dependencies: uses,
  ))
  # sources is now those of the last layer, api
endforeach

aligned_alloc_source = files('aligned_alloc.cpp')

# What hosts link: every layer, with nothing visible but what the public headers mark.
have_libcoterie = sources.length() > 0
if have_libcoterie
  # The soname has the major version. So has the directory of the private libraries, so that two sonames can be installed together.
  soversion = meson.project_version().split('.')[0]
  private_directory = 'coterie-' + soversion
  whole = layer_libraries
  bound_later = []
  own_libraries = []
  link_depends = ['exports.map']

  # An application may contain another RocksDB or OpenSSL, and the dynamic loader binds every reference to the first
  # definition. With isolation, libcoterie calls renamed copies of its C++ libraries and looks up OpenSSL's functions in the
  # system's library alone (docs/internals/decisions/0021-libraries-with-names-of-their-own.md).
  copied = {'rocksdb': rocksdb_dep, 'capnp': capnp_dep, 'kj': kj_dep, 'prometheus-cpp-core': prometheus_cpp_core_dep}
  who_call_them = ['coterie_store', 'coterie_wire', 'coterie_services', 'coterie_node', 'coterie_schemas', 'coterie_render']
  words = ['rocksdb=coterdb', 'capnp=capnc', '2kj=2kc', 'libkj=libkc', 'prometheus=prometheuc']
  originals = []
  foreach name, found : copied
    originals += found.get_variable(pkgconfig: 'libdir', default_value: '') / 'lib@0@.so'.format(name)
  endforeach
  openssl_folder = openssl_dep.get_variable(pkgconfig: 'libdir', default_value: '')
  looked_up = [openssl_folder / 'libssl.so', openssl_folder / 'libcrypto.so']
  can_isolate = host_machine.cpu_family() in ['x86_64', 'aarch64']
  foreach file : originals + looked_up
    can_isolate = can_isolate and fs.exists(file)
  endforeach
  isolated = get_option('isolation').require(can_isolate,
    error_message: 'it needs x86-64 or ARM64, and RocksDB, Cap\'n Proto, prometheus-cpp and OpenSSL as shared libraries').allowed()
  summary('isolated from the libraries of an application', isolated, bool_yn: true)
  if isolated
    python = find_program('python3')
    objcopy = find_program('objcopy') # A cross file names that of the target.
    scripts = meson.project_source_root() / 'tools/libraries'
    copy = [python, scripts / 'renamed_copy.py', words, '__cxa_atexit=coter_atexit', originals, '--gflags', 'coter_ignore_flag']
    copies = custom_target('copies',
      output: run_command(copy, check: true).stdout().strip().split('\n'),
      command: [copy, '--to', '@OUTDIR@'],
      depend_files: [scripts / 'renamed_copy.py', originals],
      install: true,
      install_dir: get_option('libdir') / private_directory,
    )
    foreach file : copies.to_list()
      own_libraries += file.full_path()
    endforeach
    own_libraries += '-Wl,-rpath,$ORIGIN/@0@:$ORIGIN'.format(private_directory)
    link_depends += copies[0]
    whole = []
    foreach library : layer_libraries
      if library.name() in who_call_them
        whole += custom_target(library.name() + '_renamed',
          input: library,
          output: 'lib@0@_renamed.a'.format(library.name()),
          command: [python, scripts / 'renamed_objects.py', objcopy, '@INPUT@', '@OUTPUT@', words],
          depend_files: scripts / 'renamed_objects.py',
        )
      else
        whole += library
      endif
    endforeach
    bound_later = custom_target('openssl',
      input: layer_libraries,
      output: 'openssl.cpp',
      command: [python, scripts / 'bound_later.py', '@OUTPUT@', looked_up, '--', '@INPUT@'],
      depend_files: scripts / 'bound_later.py',
    )
  endif
  # It stays in the process when a plugin that embeds it is unloaded: its libraries' threads and exit calls may be there yet.
  link_args = ['-Wl,--version-script=' + meson.current_source_dir() / 'exports.map', '-Wl,-z,nodelete']
  library_options = {'gnu_symbol_visibility': 'hidden', 'override_options': 'unity=off', 'link_depends': link_depends}
  libcoterie = shared_library('coterie', bound_later, aligned_alloc_source,
    link_whole: whole,
    link_args: link_args + own_libraries,
    version: meson.project_version(),
    soversion: soversion,
    install: true,
    kwargs: library_options,
  )
  # The tarball's library is made from this one, and gets private copies of all its dependencies (tools/packaging/tarball_library.py).
  unisolated_library = shared_library('coterie_unisolated', aligned_alloc_source,
    link_whole: layer_libraries,
    link_args: link_args,
    build_by_default: build_tools,
    kwargs: library_options,
  )
  coterie_dep = declare_dependency(link_with: libcoterie, include_directories: public_include, compile_args: abi_arguments)
  meson.override_dependency('coterie', coterie_dep)

  # The public headers need std only, so a host needs none of our libraries' headers or .pc files.
  # A C++ host loads libstdc++ before libcoterie does. The rpath lets it find the one that the Debian package brings.
  import('pkgconfig').generate(
    name: 'coterie',
    filebase: 'coterie',
    description: 'An embeddable runtime that turns identical processes into one cluster',
    libraries: ['-L${libdir}', '-lcoterie', '-Wl,-rpath,${libdir}' / private_directory],
    extra_cflags: ['-pthread'] + abi_arguments,
  )
  up = []
  foreach folder : get_option('libdir').split('/')
    up += '..'
  endforeach
  cmake_words = {
    'version': meson.project_version(),
    'soname': 'libcoterie.so.' + soversion,
    'private_directory': private_directory,
    'options': ';'.join(abi_arguments),
    'include': '/'.join(up) / get_option('includedir'),
  }
  foreach file : ['coterieConfig.cmake', 'coterieConfigVersion.cmake']
    configure_file(input: '../tools/packaging' / file + '.in', output: file, configuration: cmake_words,
      install_dir: get_option('libdir') / 'cmake' / 'coterie')
  endforeach

  if get_option('b_sanitize').contains('thread')
    install_data('../tools/packaging/tsan.supp', install_dir: get_option('datadir') / 'coterie')
  endif

  # Programs find a library in /usr/local only when the linker's cache has it.
  if not meson.is_subproject()
    meson.add_install_script('sh', '-c', '[ ! -w /etc/ld.so.cache ] || ldconfig', skip_if_destdir: true)
  endif
endif
