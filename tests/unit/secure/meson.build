sources = files(
  'certificates_test.cpp',
  'datagram_guard_test.cpp',
  'key_edit_test.cpp',
  'keyring_test.cpp',
  'node_key_test.cpp',
  'settings_test.cpp',
  'tls_test.cpp',
  'traffic_keys_test.cpp',
)
uses = [openssl_dep]
