# Whole clusters in one thread. `sim` has a main of its own; the world itself is a library, for the contract tests.
world_sources = files(
  'action_hash.cpp',
  'change_watch.cpp',
  'checkers.cpp',
  'client_checker.cpp',
  'committed_log.cpp',
  'dispatch_checker.cpp',
  'draw.cpp',
  'entry_model.cpp',
  'fleet.cpp',
  'founding.cpp',
  'founding_by_name.cpp',
  'job_checker.cpp',
  'lasting.cpp',
  'matrix.cpp',
  'pipeline.cpp',
  'queue_checker.cpp',
  'queue_checker_entries.cpp',
  'replica_checks.cpp',
  'restored.cpp',
  'roaming_client.cpp',
  'scenario.cpp',
  'schedule.cpp',
  'session_client.cpp',
  'session_client_resends.cpp',
  'session_client_work.cpp',
  'share_checker.cpp',
  'shrink.cpp',
  'steady.cpp',
  'steady_cluster.cpp',
  'time_checker.cpp',
  'troubles.cpp',
  'kv_checker.cpp',
  'workload.cpp',
  'workload_controls.cpp',
  'workload_jobs.cpp',
  'workload_shares.cpp',
  'workload_kv.cpp',
  'workload_queues.cpp',
  'workload_steps.cpp',
  'world.cpp',
  'world_disk.cpp',
  'world_keys.cpp',
  'world_network.cpp',
  'zone_versions.cpp',
)
world_dep = declare_dependency(
  include_directories: tests_include,
  link_with: static_library('sim_world', world_sources, include_directories: tests_include,
    dependencies: [node_dep, local_dep, secure_dep, linearizability_dep], override_options: merged),
  dependencies: [node_dep, local_dep, secure_dep, linearizability_dep],
)
sim = executable('sim', 'main.cpp', include_directories: tests_include, dependencies: [world_dep, get_variable('jemalloc_dep', [])])

# Nodes at sites that are far apart.
site_cases = files('sites/far_apart.cpp', 'sites/leading.cpp', 'sites/round_trips.cpp')
if get_option('merged')
  site_cases = custom_target(input: site_cases, output: 'site_cases.cpp', command: merge_tests)
endif
test('sim_sites',
  executable('sim_sites', site_cases, dependencies: [world_dep, catch_dep, get_variable('jemalloc_dep', [])],
    override_options: hardly_run),
  suite: 'sim',
  timeout: 300,
)

# The seeds before these miss the bug, or take long to cut down. When one no longer shows it, the search goes on from there.
first_seeds = {
  'borrowed_name': '31',
  'careless_heal': '83',
  'double_vote': '14',
  'forgotten_erase': '3',
  'missing_incarnation_check': '117',
  'open_door': '4',
  'short_memory': '808',
  'silent_isolation': '78',
  'skip_read_confirmation': '22',
  'trusted_copy': '10',
  'unscoped_gossip': '13',
  'young_age': '14',
}

# Seeds that were pinned before the simulator had partial faults run without them, and so keep their histories.
pinned = '--basic-faults'

# Each of these tests has a number of seeds for CI, a number for the suite `long`, and its options.
foreach name, run : {
  # The seeds that failed once come first, in addition.
  'sim': ['20', '200', [pinned, '--seed-file', files('seeds.txt'), '--marks', files('marks.txt'), '--repeat-every', '5']],
  # Machines are founded carelessly, or from one DNS name.
  'sim_founding': ['25', '100', ['--founding', '--once']],
  # Members keep being replaced, with and without a log.
  'sim_fleet': ['20', '1000', ['--fleet', '--repeat-every', '10']],
  # Few queue entries fit in memory.
  'sim_queues': ['20', '40', ['--queues', '--repeat-every', '10']],
  # Nodes crash at every point of a durability boundary in every role. The matrix has 90 cells.
  'sim_matrix': ['180', '360', ['--matrix', '--repeat-every', '10']],
}
  test(name, sim, args: ['--seeds', run[0], run[2]], suite: 'sim', timeout: 600, priority: name == 'sim' ? 1 : 0)
  test('long_' + name, sim, args: ['--seeds', run[1], run[2]], suite: 'long', timeout: 0)
endforeach
test('sim_short', sim, args: ['--first', '201', '--seeds', '20', '--repeat-every', '10'], suite: ['sim', 'quick'], timeout: 300)
# Seeds above 2,000 add cuts of one protocol, and disks that stay nearly full.
test('sim_partial_faults', sim,
  args: ['--first', '2001', '--seeds', '15', '--repeat-every', '5', '--marks', files('partial_marks.txt')],
  suite: 'sim', timeout: 300)
# Each clock drifts by the full 1% that the manual allows.
test('sim_drift', sim, args: ['--drift', '--seeds', '20', '--once'], suite: 'sim', timeout: 300)
test('sim_client_drift', sim, args: ['--clients', '--drift', '--seeds', '10', '--once'], suite: ['sim', 'quick'], timeout: 300)
# A history that the checker cannot decide is a violation.
test('sim_rejects_undecided', find_program('sh'),
  args: ['-c', '"$0" --seed 1 --once --search-steps 1 | grep "linearizability is undecided"', sim], suite: 'sim')
test('long_sweep', find_program('python3'), args: [files('sweep.py'), sim, meson.project_build_root() / 'sweep', '--seeds', '5000'],
  suite: 'long', is_parallel: false, timeout: 0)
foreach mode, seeds : {'clients': '5000', 'drift': '1000', 'queues': '1000'}
  test('long_sweep_' + mode, find_program('python3'),
    args: [files('sweep.py'), sim, meson.project_build_root() / 'sweep', '--seeds', seeds, '--' + mode],
    suite: 'long', is_parallel: false, timeout: 0)
endforeach
test('sim_finds_unchecked_founders', sim, args: ['--founding', '--bug', 'unchecked_founders', '--once', '--seeds', '100'],
  suite: 'sim', timeout: 300)
foreach bug : ['crowded_values', 'minority_forgets', 'trusted_farewell', 'late_invalidation', 'trusted_leave']
  test('sim_finds_' + bug, sim, args: ['--fleet', '--bug', bug, '--once', '--seeds', '200'], suite: 'sim', timeout: 300)
endforeach
foreach bug : ['open_group', 'eager_worker']
  test('sim_finds_' + bug, sim, args: ['--queues', '--bug', bug, '--once', '--seeds', '200'], suite: 'sim', timeout: 300)
endforeach
# Steps and ends of the kv store; states are sent in several passes.
test('sim_values', sim, args: ['--values', '--seeds', '30', '--repeat-every', '10'], suite: 'sim', timeout: 300)
# The time of the log goes back between a write with a TTL and its entry.
test('sim_values_time_goes_back', sim, args: ['--values', '--seed', '249', '--once'], suite: 'sim')
# The leader corrects its estimate of the time during a read.
test('sim_values_estimate_goes_back', sim, args: [pinned, '--values', '--seed', '9600287', '--once'], suite: 'sim')
# A read arrives before the leader has applied its own correction of the time.
test('sim_values_unapplied_leap', sim, args: [pinned, '--values', '--lasting', '--seed', '22000731', '--once'], suite: 'sim')
foreach bug : ['late_end', 'half_step', 'forgotten_erase']
  test('sim_finds_' + bug, sim, args: ['--values', '--bug', bug, '--once', '--first', first_seeds.get(bug, '1'), '--seeds', '200'],
    suite: 'sim', timeout: 300)
endforeach
# Applications with client sessions freeze, retry and move between nodes.
test('sim_clients', sim, args: ['--clients', '--seeds', '40', '--repeat-every', '10', '--marks', files('client_marks.txt')],
  suite: 'sim', timeout: 300)
foreach bug : ['repeated_client_write', 'stale_renewal', 'silent_isolation', 'minority_confirmation', 'surviving_session']
  test('sim_finds_' + bug, sim, args: ['--clients', '--bug', bug, '--once', '--first', first_seeds.get(bug, '1'), '--seeds', '200'],
    suite: 'sim', timeout: 300)
endforeach
# Managed nodes announce stops, and reverse them.
test('sim_reloads', sim, args: ['--clients', '--reloads', '--seeds', '20', '--repeat-every', '10'], suite: 'sim', timeout: 300)
# Replicas are also compared during the faults.
test('sim_comparisons', sim, args: ['--clients', '--comparisons', '--seeds', '10', '--repeat-every', '10'], suite: 'sim', timeout: 300)
# A majority serves while the faults of other nodes last.
test('sim_lasting', sim, args: [pinned, '--lasting', '--first', '7', '--seeds', '10', '--repeat-every', '10'],
  suite: 'sim', timeout: 300)
# An observer's disk hangs, an observer cannot reach the leader, a new standby gets an older disk, relays have few
# places, and a standby's disk hangs just before a voter is replaced.
foreach seed : ['33', '9100109', '24010486', '24010674', '25000680']
  test('sim_lasting_' + seed, sim, args: [pinned, '--lasting', '--seed', seed, '--once'], suite: 'sim', timeout: 300)
endforeach
# A voter cannot reach the leader, and a node gives up a dial that is still connecting.
foreach seed : ['9300152', '23020285']
  test('sim_lasting_' + seed, sim, args: [pinned, '--lasting', '--queues', '--seed', seed, '--once'], suite: 'sim', timeout: 300)
endforeach
# An observer's parent has a hung disk and a new leader, a link check connects just as it times out, and observers with
# hung disks request snapshots.
foreach seed : ['9500455', '9500822', '27010608']
  test('sim_lasting_' + seed, sim, args: [pinned, '--lasting', '--values', '--seed', seed, '--once'], suite: 'sim', timeout: 300)
endforeach
# A vote moves just before the lasting faults begin.
test('sim_lasting_88100033', sim, args: [pinned, '--lasting', '--values', '--comparisons', '--seed', '88100033', '--once'],
  suite: 'sim', timeout: 300)
# A leader without UDP keeps serving.
test('sim_lasting_14', sim, args: ['--lasting', '--seed', '14', '--once'], suite: 'sim', timeout: 300)
# The leader and the votes move as documented while partial faults last, and then stay.
test('sim_steady', sim, args: ['--steady', '--seeds', '40', '--repeat-every', '10'], suite: 'sim', timeout: 300)
test('long_sim_lasting', sim, args: ['--lasting', '--seeds', '50', '--once'], suite: 'long', timeout: 0)
# A leader is deposed while it sends a snapshot.
test('sim_deposed_sender', sim, args: [pinned, '--values', '--comparisons', '--seed', '7020031', '--once'], suite: 'sim')
# Two nodes transfer their vote at stops, passivations and requests.
test('sim_pairs', sim, args: ['--pairs', '--reloads', '--seeds', '10', '--repeat-every', '10', '--marks', files('pair_marks.txt')],
  suite: 'sim', timeout: 300)
# The runs that a job owes from before the time was set back delay those of other jobs.
test('sim_pairs_time_goes_back', sim, args: ['--pairs', '--reloads', '--seed', '95000321', '--once'], suite: 'sim')
# A job is replaced while it misses over 1,000 times, of which some were claimed before the time was set back.
test('sim_pairs_claimed_times', sim, args: ['--pairs', '--seed', '128300149', '--once'], suite: 'sim')
# Seeds above 1,000 add queue controls and a pipeline of transactions.
test('sim_controls', sim, args: ['--queues', '--first', '1001', '--seeds', '7', '--repeat-every', '7', '--marks', files('control_marks.txt')],
  suite: ['sim', 'quick'], timeout: 300)
test('sim_client_controls', sim, args: ['--clients', '--first', '1001', '--seeds', '7', '--repeat-every', '7'], suite: 'sim', timeout: 300)
foreach bug, seed : {'dropped_notice': '1001', 'endless_cancel': '1005', 'hasty_cancel': '1015', 'unfenced_transaction': '1002'}
  test('sim_finds_' + bug, sim, args: ['--queues', '--bug', bug, '--once', '--first', seed, '--seeds', '200'], suite: 'sim', timeout: 300)
endforeach
foreach bug : ['early_ack', 'lost_fsync']
  test('sim_matrix_finds_' + bug, sim, args: ['--matrix', '--bug', bug, '--once'], suite: 'sim', timeout: 300)
endforeach
# Schedules that failed once, cut down to the faults that were needed.
foreach kept : [
  'changes_cross_changes',
  'copy_of_the_only_member',
  'entries_outlast_a_leap',
  'full_standby_at_growth',
  'full_standby_at_replacement',
  'handler_outlasts_drain',
  'invalidation_dies_with_its_node',
  'keys_outlast_jumps_but_no_outage',
  'last_voter_leaves',
  'late_renewal',
  'leader_behind_black_hole',
  'leader_behind_blocked_tcp',
  'leave_under_a_hold',
  'loads_cross_removals',
  'lost_holds_with_delays',
  'job_returns_during_its_run',
  'new_cursors',
  'resends_after_lapses',
  'runners_come_late',
  'slow_holder_fast_leader',
  'stalled_leader_leaves',
  'standby_behind_black_hole',
  'voters_leave_one_after_another',
  'wiped_voter_comes_back',
  'zone_leaves_beside_full_standby',
]
  test('sim_' + kept, sim, args: ['--schedule', files('kept' / kept + '.txt')], suite: ['sim', 'quick'])
endforeach
# Few seeds come to these bugs.
foreach bug, kept : {
  'blind_resend': 'resends_after_lapses',
  'cursor_from_zero': 'new_cursors',
  'dropped_job': 'runners_come_late',
  'expiring_jump': 'keys_outlast_jumps_but_no_outage',
  'forgotten_run': 'job_returns_during_its_run',
  'moving_past': 'entries_outlast_a_leap',
  'paused_schedule': 'entries_outlast_a_leap',
  'paused_ttl': 'keys_outlast_jumps_but_no_outage',
  'skipped_delay': 'lost_holds_with_delays',
  'stale_change': 'changes_cross_changes',
  'stale_lease': 'late_renewal',
  'stale_load': 'loads_cross_removals',
  'underrated_drift': 'slow_holder_fast_leader',
}
  test('sim_finds_' + bug, sim, args: ['--bug', bug, '--once', '--schedule', files('kept' / kept + '.txt')],
    suite: 'sim', timeout: 300)
endforeach
# The simulator is tested too: a bug planted in each part is found.
foreach bug : [
  'double_vote',
  'early_ack',
  'skip_read_confirmation',
  'lost_fsync',
  'unordered_apply',
  'reused_token',
  'missing_incarnation_check',
  'trusted_copy',
  'early_commit',
  'uncommitted_relay',
  'kept_grant',
  'spare_permit',
  'open_door',
  'unchecked_guard',
  'blind_write',
  'careless_heal',
  'unscoped_gossip',
  'lazy_learner',
  'young_age',
  'early_cut',
  'borrowed_name',
  'old_numbers',
  'short_memory',
]
  first = first_seeds.get(bug, '1')
  test('sim_finds_' + bug, sim, args: ['--bug', bug, '--once', '--first', first, '--seeds', '2000'], suite: 'sim', timeout: 900)
endforeach
