# One libFuzzer target a decoder: name -> dependency. The source is <name>.cpp, its corpus is corpus/<name>.
targets = {
  'api': gateway_dep,
  'crontab': [crontab_dep, calendar_dep],
  'decode': wire_dep,
  'home': engine_dep,
  'text': [calendar_dep, base_dep],
  'zone': zones_dep,
}
fuzz_targets = []
if get_option('fuzz')
  # The engine takes longer to compile than all the rest: fuzz_recovery is tested, and fuzz_home is built when asked for.
  # Nor do decoders run Raft or gossip, so they get only the types of these layers.
  objects = []
  foreach library : layer_libraries
    if library.name().split('_')[1] in ['machine', 'schemas', 'wire', 'secure', 'render', 'gateway']
      objects += library.extract_all_objects(recursive: false)
    endif
  endforeach
  decoders_dep = declare_dependency(
    link_with: static_library('decoders', '../../src/raft/types.cpp', '../../src/swim/genesis_record.cpp',
      '../../src/engine/log/recovery.cpp', '../../src/engine/log/packed_records.cpp',
      objects: objects, dependencies: calendar_dep),
    dependencies: [calendar_dep, capnp_dep, kj_dep, openssl_dep, prometheus_cpp_core_dep, nlohmann_json_dep],
  )
  foreach name, dep : targets + {'api': decoders_dep, 'decode': decoders_dep, 'recovery': decoders_dep}
    target = executable('fuzz_' + name, name + '.cpp',
      include_directories: tests_include,
      dependencies: dep,
      cpp_args: '-fsanitize=fuzzer',
      link_args: '-fsanitize=fuzzer',
    )
    if name == 'home'
      continue
    endif
    fuzz_targets += target
    corpus = meson.current_source_dir() / 'corpus' / {'recovery': 'home'}.get(name, name)
    # new inputs go to the first folder: keep what is worth it in corpus/
    found_inputs = meson.current_build_dir() / 'found_' + name
    run_command('mkdir', '-p', found_inputs, check: true)
    test('fuzz_' + name, target,
      args: ['-seed=1', '-runs=200000', '-max_total_time=10', '-rss_limit_mb=1024',
        '-artifact_prefix=' + found_inputs + '/', found_inputs, corpus],
      suite: 'fuzz',
      timeout: 60,
    )
  endforeach
endif
if fuzz_targets.length() > 0
  alias_target('fuzz_targets', fuzz_targets)
endif

# Without libFuzzer they still meet random damage.
if not get_option('fuzz')
  foreach name, words : {
    'api': ['20000', meson.current_source_dir() / 'corpus' / 'api'],
    'crontab': ['50000', meson.current_source_dir() / 'corpus' / 'crontab'],
    'decode': ['50000'],
    'home': ['20000', meson.current_source_dir() / 'corpus' / 'home'],
    'text': ['100000', meson.current_source_dir() / 'corpus' / 'text'],
    'zone': ['20000', meson.current_source_dir() / 'corpus' / 'zone'],
  }
    test('fuzz_' + name,
      executable('fuzz_' + name, name + '.cpp',
        include_directories: tests_include,
        dependencies: [targets[name], {'decode': samples_dep, 'home': world_dep}.get(name, [])],
        cpp_args: '-DCOTERIE_STANDALONE',
        override_options: hardly_run,
      ),
      args: words,
      suite: 'fuzz',
      timeout: 60,
    )
  endforeach
endif
