sources = files(
  'algorithms.cpp',
  'certificate_files.cpp',
  'certificates.cpp',
  'client_tls.cpp',
  'datagram_guard.cpp',
  'derive.cpp',
  'issuing.cpp',
  'key_edit.cpp',
  'key_file.cpp',
  'keyring.cpp',
  'node_key.cpp',
  'safe_file.cpp',
  'server_tls.cpp',
  'tls.cpp',
  'tokens.cpp',
  'validity.cpp',
)
uses = [base_dep]
uses_privately = [openssl_dep]
# OpenSSL's macros would otherwise put the paths of our sources into the binaries.
uses_privately += declare_dependency(compile_args: '-DOPENSSL_NO_FILENAMES')
