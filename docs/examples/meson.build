# Each example is compiled as a host would compile it, against the public headers and libcoterie alone, and run.
examples = [
  'embed_min',
  'search_service',
  'session_store',
]
if have_libcoterie
  foreach name : examples
    test('example_' + name, executable('example_' + name, name + '.cpp', dependencies: coterie_dep),
      suite: 'examples',
      timeout: 60,
    )
  endforeach
  # A server: tests/integration/balancers.py runs it.
  executable('example_web_host', 'web_host.cpp', dependencies: [coterie_dep, libmicrohttpd_dep])
endif
