# Small models of the protocols. Change a protocol only together with its model.
foreach name : [
  'ahead', 'cache_leases', 'client_leases', 'client_polls', 'client_writes',
  'deliveries', 'founding', 'founding_by_name', 'genesis', 'jobs', 'locks', 'managed', 'near_caches',
  'pair', 'replacement', 'resends', 'restarts', 'sessions', 'shares', 'voters',
]
  uses = name == 'managed' ? managed_rules_dep : []
  model = executable('model_' + name, name + '.cpp', dependencies: uses, cpp_args: '-w', override_options: ['werror=false', 'optimization=2'])
  model_args = [files('verdicts.py'), model, files(name + '.txt')]
  test('model_' + name, find_program('python3'), args: model_args, suite: ['unit', 'single_threaded'], timeout: 300)
  if name in ['genesis', 'locks', 'managed', 'shares']
    test('long_model_' + name, find_program('python3'), args: model_args + ['--long'], suite: 'long', is_parallel: false, timeout: 0)
  endif
endforeach
