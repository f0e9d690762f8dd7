sources = files(
  'certificates_test.cpp',
  'host_names_test.cpp',
  'keys_test.cpp',
  'loopback_test.cpp',
  'owners_test.cpp',
  'routes_test.cpp',
  'transport_test.cpp',
)
uses = [node_dep, openssl_dep]
