sources += files(
  'bus.cpp',
  'cache_agreement.cpp',
  'cache_leases.cpp',
  'cache_trust.cpp',
  'gap_notices.cpp',
  'lease_grantors.cpp',
  'message_rules.cpp',
  'questions.cpp',
  'service.cpp',
)
