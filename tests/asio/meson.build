# coterie/asio.hpp in a host, which has the public headers and libcoterie alone: with each Asio that there is.
flavours = {'standalone': [[], asio_dep]}
if cpp.compiles('#include <boost/asio/version.hpp>\nstatic_assert(BOOST_ASIO_VERSION >= 102200);', name: 'Boost.Asio')
  flavours += {'boost': [['-DCOTERIE_BOOST_ASIO'], dependency('threads')]}
endif
foreach name, flavour : have_libcoterie ? flavours : {}
  test('asio_' + name,
    executable('asio_' + name, 'tokens.cpp', cpp_args: flavour[0], include_directories: tests_include,
      dependencies: [coterie_dep, catch_dep, flavour[1]], override_options: ['optimization=0']),
    suite: 'contract',
    timeout: 120,
  )
endforeach
