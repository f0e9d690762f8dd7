# Small models of the protocols. Change a protocol only together with its model.
foreach name : [
  'ahead', 'cache_leases', 'client_leases', 'client_polls', 'client_writes',
  'deliveries', 'founding', 'founding_by_name', 'genesis', 'grace', 'jobs', 'locks', 'near_caches',
  'pair', 'resends', 'restarts', 'sessions', 'shares', 'voters',
]
  model = executable('model_' + name, name + '.cpp', cpp_args: '-w', override_options: ['werror=false', 'optimization=2'])
  model_args = [files('verdicts.py'), model, files(name + '.txt')]
  test('model_' + name, find_program('python3'), args: model_args, suite: ['unit', 'single_threaded'], timeout: 300)
  if name in ['genesis', 'locks', 'shares']
    test('long_model_' + name, find_program('python3'), args: model_args + ['--long'], suite: 'long', is_parallel: false, timeout: 0)
  endif
endforeach
