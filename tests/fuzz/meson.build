# One libFuzzer target a decoder: name -> dependency. The source is <name>.cpp, its corpus is corpus/<name>.
targets = {
  'api': gateway_dep,
  'config': [settings_dep, base_dep],
  'crontab': [crontab_dep, calendar_dep],
  'decode': node_dep,
  'home': node_dep,
  'text': [calendar_dep, settings_dep, base_dep],
  'zone': zones_dep,
}
fuzz_targets = []
if get_option('fuzz')
  foreach name, dep : targets + {'recovery': node_dep}
    target = executable('fuzz_' + name, name + '.cpp',
      include_directories: tests_include,
      dependencies: dep,
      cpp_args: '-fsanitize=fuzzer',
      link_args: '-fsanitize=fuzzer',
    )
    if name == 'home' # fuzz_recovery is tested instead, and this is built on request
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
    'config': ['50000', meson.current_source_dir() / 'corpus' / 'config'],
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
