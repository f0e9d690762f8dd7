sources = files(
  'coordinate_test.cpp',
  'genesis_ballot_test.cpp',
  'genesis_failures_test.cpp',
  'genesis_random_test.cpp',
  'genesis_seed_names_test.cpp',
  'genesis_test.cpp',
  'membership_bounds.cpp',
  'membership_parts.cpp',
  'membership_probes.cpp',
  'membership_proofs.cpp',
  'membership_rules.cpp',
  'membership_scenarios.cpp',
)
# The simulated boots spend a fifth of their time in glibc's allocator.
uses = [get_variable('jemalloc_dep', [])]
