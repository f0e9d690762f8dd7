project('coterie', 'cpp',
  version: '3.0.0',
  license: 'Apache-2.0',
  meson_version: '>=1.0.0',
  default_options: [
    'cpp_std=c++20',
    'warning_level=3',
    'buildtype=release',
    'b_ndebug=false',         # assertions stay on in every build
    'default_library=static', # of the wraps; libcoterie itself is always shared
  ],
)

fs = import('fs')
cpp = meson.get_compiler('cpp')
if cpp.get_id() == 'gcc' and cpp.version().version_compare('<16')
  error('coterie needs GCC 16 or later, but g++ is @0@: delete the build directory, and then set CXX or run tools/up'.format(cpp.version()))
endif
# With optimization, the last two warn falsely of code in std::optional and std::stable_sort.
add_project_arguments('-Wshadow', '-Wconversion', '-Wno-sign-conversion', '-Wno-maybe-uninitialized', '-Wno-array-bounds', language: 'cpp')

# Applications need this macro too, for the check in coterie/abi.hpp. Meson has cpp_debugstl for g++ only.
abi_arguments = cpp.get_id() == 'gcc' and get_option('cpp_debugstl') ? ['-DCOTERIE_DEBUG_CONTAINERS'] : []
add_project_arguments(abi_arguments, language: 'cpp')

# With -Og, g++ cannot inline the functions that xxHash 0.8.2 and later force it to inline.
if get_option('optimization') == 'g'
  add_project_arguments('-DXXH_NO_INLINE_HINTS=1', language: 'cpp')
endif

# Fused multiply-add rounds differently, so a simulator seed would mean another run than on x86-64, which lacks it by default.
if host_machine.cpu_family() != 'x86_64'
  add_project_arguments('-ffp-contract=off', language: 'cpp')
endif

# Beside what g++ on Debian does by itself: position-independent programs, and no executable stack.
add_project_arguments('-fstack-protector-strong', language: 'cpp')
add_project_link_arguments('-Wl,-z,relro', '-Wl,-z,now', language: 'cpp')

# Before glibc 2.34, threads and dlsym() are in libraries of their own.
add_project_link_arguments('-pthread', '-ldl', language: 'cpp')

# Merged files are included by their absolute paths, which must not reach the programs or the keys of ccache.
add_project_arguments('-fmacro-prefix-map=@0@/='.format(meson.project_source_root()), language: 'cpp')

# With merged files g++ spends up to a tenth of its time on collecting garbage, and finds little.
if get_option('merged') and cpp.get_id() == 'gcc'
  add_project_arguments('--param=ggc-min-heapsize=1048576', language: 'cpp')
endif

# Dependencies. A library that ships no pkg-config file on Debian 12 is looked for as a header before its wrap is tried.
# The error message is the only thing that most people ever read of this file: it names the package.
build_tests = get_option('tests').disable_auto_if(meson.is_subproject()).allowed()
build_tools = get_option('tools').disable_auto_if(meson.is_subproject()).allowed()

needed = {
  'fmt': 'libfmt-dev',
  'tl-expected': 'libexpected-dev',
  'libxxhash': 'libxxhash-dev',
  'capnp': 'libcapnp-dev',
  'kj': 'libcapnp-dev',
  'rocksdb': 'librocksdb-dev',
  'asio': 'libasio-dev',
  'openssl': 'libssl-dev',
  'prometheus-cpp-core': 'prometheus-cpp-dev',
  'nlohmann_json': 'nlohmann-json3-dev',
  'tomlplusplus': 'libtomlplusplus-dev',
  'boost-headers': 'libboost1.81-dev (elsewhere libboost-dev)',
}
if build_tests
  needed += {'catch2': 'catch2'}
endif
if build_tools
  needed += {'CLI11': 'libcli11-dev'}
endif
headers = {'tl-expected': 'tl/expected.hpp', 'asio': 'asio.hpp', 'boost-headers': 'boost/beast/http/basic_parser.hpp'}

# Each becomes `<name>_dep`, in lower case and with underscores: fmt_dep, tl_expected_dep, cli11_dep, ...
foreach name, package : needed
  found = dependency(name, required: false, allow_fallback: false)
  if not found.found() and name in headers and cpp.has_header(headers[name])
    found = declare_dependency()
  elif not found.found()
    found = dependency(name, required: false, allow_fallback: true)
  endif
  if not found.found()
    error('coterie needs @0@, which is not installed: on Debian and Ubuntu, apt-get install @1@'.format(name, package))
  endif
  set_variable(name.underscorify().to_lower() + '_dep', found)
endforeach
asio_dep = declare_dependency(compile_args: '-DASIO_STANDALONE', dependencies: [asio_dep, dependency('threads')])
# Beast's parser asserts things about its input that are false for an empty chunked body that arrives in pieces.
boost_dep = declare_dependency(compile_args: '-DBOOST_DISABLE_ASSERTS', dependencies: boost_headers_dep)

capnp_deps = [capnp_dep, kj_dep]
if not cpp.check_header('capnp/blob.h', dependencies: capnp_dep, args: '-std=c++20')
  capnp_deps += declare_dependency(include_directories: 'src/wire/overlay')
endif

capnp_program = find_program('capnp', required: false)
if not capnp_program.found()
  error('coterie needs capnp, the schema compiler: on Debian and Ubuntu, apt-get install capnproto')
endif

subdir('tools/codecs')
subdir('include')
subdir('src')
if build_tools
  subdir('tools/coterie')
  subdir('tools/packaging')
endif
if build_tests
  subdir('tests')
  subdir('docs/examples')
endif
