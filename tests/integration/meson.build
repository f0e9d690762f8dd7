# Real processes on loopback. COTERIE is the built command; exit 77 means skipped (say why on the last line).
scripts = [
  'addresses.py',
  'api_doors.py',
  'api_holds.py',
  'api_journals.py',
  'api_limits.py',
  'api_proxies.py',
  'api_routes.py',
  'backup.py',
  'bench.py',
  'bit_rot.py',
  'certificates.py',
  'cli_basics.py',
  'cli_health.py',
  'cli_help.py',
  'cli_signals.py',
  'cli_text.py',
  'command_records.py',
  'commands.py',
  'containers.py',
  'crontab.py',
  'dashboard_command.py',
  'data_links.py',
  'deep_tree.py',
  'dev_once.py',
  'elections.py',
  'environment.py',
  'event_sentences.py',
  'expired_certificate.py',
  'failover.py',
  'faults.py',
  'growing.py',
  'guarantees.py',
  'guest.py',
  'homes.py',
  'http_pages.py',
  'hung_starts.py',
  'index_histories.py',
  'init.py',
  'inspection_mock.py',
  'instances.py',
  'interruptions.py',
  'job_definitions.py',
  'job_orders.py',
  'job_output.py',
  'journal_lag.py',
  'journals.py',
  'keys.py',
  'kv.py',
  'life_cycle.py',
  'local_indexes.py',
  'managed_freeze.py',
  'managed_node.py',
  'managed_recovery.py',
  'managed_updates.py',
  'non_voters.py',
  'observers.py',
  'operating.py',
  'own_user.py',
  'package_scripts.py',
  'pair.py',
  'questions.py',
  'queue_control.py',
  'queues.py',
  'removed_names.py',
  'restart_memory.py',
  'runners.py',
  'slow_consumer.py',
  'start_checks.py',
  'start_input.py',
  'stored.py',
  'streams.py',
  'time_zones.py',
  'unread.py',
  'verify.py',
  'program_packages.py',
  'quotas.py',
  'rejoin.py',
  'replace.py',
  'replaced_cluster.py',
  'web_actions.py',
  'web_details.py',
  'web_page.py',
]
# These run their cases that depend on real time when they get --timing. Those of the last line have no other cases.
timing_scripts = [
  'api_doors.py', 'api_holds.py', 'api_limits.py', 'api_routes.py', 'bench.py', 'certificates.py', 'cli_basics.py', 'containers.py',
  'elections.py', 'faults.py', 'guarantees.py', 'homes.py', 'http_pages.py', 'inspection_mock.py', 'keys.py', 'managed_node.py',
  'managed_updates.py', 'operating.py', 'pair.py', 'queues.py', 'web_page.py', 'commands.py', 'replace.py',
  'busy_wait.py', 'inspection.py', 'key_commands.py', 'strangers.py',
]
quick_scripts = ['cli_health.py', 'failover.py', 'instances.py', 'job_orders.py', 'journals.py', 'kv.py']
slow_scripts = ['bench.py', 'faults.py', 'keys.py', 'managed_freeze.py', 'managed_updates.py', 'replace.py', 'slow_consumer.py', 'web_page.py']
if scripts.length() > 0 and is_variable('coterie_command')
  foreach script : scripts
    test('integration_' + fs.stem(script), files(script),
      suite: ['integration', 'program'] + (script in quick_scripts ? ['quick'] : []),
      env: {'COTERIE': coterie_command.full_path()},
      depends: script == 'bench.py' ? [coterie_command, coterie_bench] : coterie_command,
      timeout: 300,
      priority: script in slow_scripts + ['queues.py', 'stored.py'] ? 1 : 0, # they take longest
    )
  endforeach
  test('integration_upgrade', files('upgrade.py'), suite: 'integration',
    env: {'COTERIE': coterie_command.full_path()}, depends: coterie_command, timeout: 300, priority: 1)
  test('integration_early_upgrade', files('early_upgrade.py'), suite: 'integration',
    env: {'COTERIE': coterie_command.full_path()}, depends: coterie_command, timeout: 300, priority: 1)
  foreach script : ['churn.py', 'route_memory.py']
    test('long_' + fs.stem(script), files(script), suite: 'long', env: {'COTERIE': coterie_command.full_path()},
      depends: coterie_command, is_parallel: false, timeout: 1800)
  endforeach
  test('long_web_actions', files('web_actions.py'), args: '--long', suite: 'long',
    env: {'COTERIE': coterie_command.full_path()}, depends: coterie_command, timeout: 900)
  foreach script : timing_scripts
    test('timing_' + fs.stem(script), files(script), args: script in scripts ? '--timing' : [], suite: 'timing',
      env: {'COTERIE': coterie_command.full_path()}, depends: [coterie_command, coterie_bench], kwargs: alone)
  endforeach
  if is_variable('pages')
    test('integration_installed', files('installed.py'), suite: 'integration', env: {'COTERIE': coterie_command.full_path()},
      depends: [coterie_command, coterie_bench, libcoterie, pages], timeout: 600, priority: 1)
    test('long_packages', files('packages.py'), suite: 'long',
      env: libraries_environment + {'COTERIE': coterie_command.full_path()},
      depends: [coterie_command, coterie_bench, libcoterie, unisolated_library, pages, libraries_parts], timeout: 7200)
  endif
endif

# Web hosts behind HAProxy and nginx. The host is an example, which is configured after this folder; times count, so it
# runs alone.
if is_variable('coterie_command')
  test('long_balancers', files('balancers.py'),
    suite: 'long',
    env: {
      'COTERIE': coterie_command.full_path(),
      'WEB_HOST': meson.project_build_root() / 'docs/examples/example_web_host',
    },
    depends: coterie_command,
    is_parallel: false,
    priority: -1, # behind all that run side by side
    timeout: 180,
  )
endif
