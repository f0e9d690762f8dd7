# Each file is a test by itself; those that need the same are one executable. The cases with its `tag` are a test of their
# own, in the suite of that name.
contracts = {
  # The real store and the simulated disk. In store_bytes one byte of a home turns over: COTERIE_BYTES says how often,
  # COTERIE_SEED where.
  'disks': {'uses': [world_dep, store_dep, rocksdb_dep], 'cases': ['store', 'store_bytes', 'store_crash', 'store_descriptors', 'store_ranges'],
    'apart': ['store_failure'], 'tag': 'privileged'},
  # The same promises on clusters of 1, 3 and 5 nodes.
  'engines': {
    'uses': nodes_dep,
    'cases': ['activity', 'job_policies', 'job_zones', 'jobs', 'journals', 'kv', 'locks', 'questions', 'slots'],
  },
  # The same, of what only hosts' own threads touch.
  'hosts': {
    'uses': [api_dep, asio_dep],
    'tag': 'timing',
    'cases': ['async', 'c_interface', 'c_journals', 'c_key_reads', 'c_life_cycle', 'c_queues', 'c_transactions',
      'cache_departures', 'cache_removal', 'cache_watch', 'caches', 'call_limits', 'callbacks', 'config', 'elections', 'health',
      'index_faults', 'index_feed', 'journal_gaps', 'logged_exceptions', 'membership', 'messages', 'node_settings',
      'outcomes', 'signal_masks', 'snapshots'],
    'apart': ['cache_options', 'instances', 'standard_names'], # One specializes a template; the others include Asio.
  },
  'queues': {'uses': api_dep, 'tag': 'timing', 'cases': ['queue_control', 'queue_history', 'queues']},
}
foreach group, contract : contracts
  sources = []
  foreach name : contract['cases']
    sources += name + '.cpp'
  endforeach
  if get_option('merged')
    sources = [custom_target(input: sources, output: group + '_cases.cpp', command: merge_tests)]
  endif
  foreach name : contract.get('apart', [])
    sources += name + '.cpp'
  endforeach
  program = executable('contract_' + group, sources,
    include_directories: tests_include,
    override_options: group == 'engines' ? hardly_run : quickly_compiled,
    dependencies: [contract['uses'], catch_dep],
  )
  excluded = '~[.]'
  if 'tag' in contract
    tag = contract['tag']
    excluded += f'~[@tag@]'
    test(f'@tag@_contract_@group@', program, args: f'[@tag@]', suite: ['contract', tag], kwargs: alone)
  endif
  foreach name : contract['cases'] + contract.get('apart', [])
    test('contract_' + name, program, args: ['--filenames-as-tags', f'[#@name@]' + excluded],
      env: name == 'store_bytes' ? {'COTERIE_BYTES': '80'} : {},
      suite: ['contract'] + (group == 'engines' ? ['single_threaded'] : []) + (name == 'store_bytes' ? [] : ['quick']), timeout: 600)
  endforeach
  if group == 'hosts'
    test('long_hung_index', program, args: '[hung_index]', suite: 'long', timeout: 600)
  endif
  if group == 'disks'
    test('long_store_bytes', program, args: ['--filenames-as-tags', '[#store_bytes]'], suite: 'long', timeout: 1200)
  endif
endforeach
