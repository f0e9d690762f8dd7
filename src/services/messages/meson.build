sources += files(
  'bus.cpp',
  'cache_agreement.cpp',
  'cache_leases.cpp',
  'cache_trust.cpp',
  'lease_grantors.cpp',
  'message_rules.cpp',
  'older_peers.cpp',
  'questions.cpp',
  'service.cpp',
)
