# Real processes in network namespaces, under load, cut apart, killed, with clocks and disks that fail (longer by hand:
# rack.py --minutes 30, membership_hour.py, sites/run.py). Exit 77 means skipped (the last line says why).
test('chaos_checks', files('checks_test.py'), suite: 'chaos')
test('chaos_service_checks', files('service_checks_test.py'), suite: 'chaos')
test('chaos_renewal_gaps', files('renewal_gaps_test.py'), suite: 'chaos')

if is_variable('coterie_command')
  chaos_client = executable('chaos_client', 'client.cpp', 'session.cpp', '../../tools/coterie/connection/client.cpp',
    '../../tools/coterie/connection/remote.cpp', '../../tools/coterie/shell/errors.cpp', '../../tools/coterie/connection/tcp.cpp',
    include_directories: include_directories('../../tools/coterie'),
    dependencies: [net_dep, secure_dep, node_dep, base_dep, nlohmann_json_dep],
    override_options: quickly_compiled + merged,
  )
  # Nothing of ours is linked: it has to be in a process before everything else.
  chaos_shim = shared_library('chaos_shim', 'shim.cpp', override_options: ['b_sanitize=none'],
  )
  failing_new = shared_library('failing_new', 'failing_new.cpp', override_options: ['b_sanitize=none'])
  exceptions_script = files('exceptions.py')
  exceptions_options = {
    'env': {'COTERIE': coterie_command.full_path(), 'FAILING_NEW': failing_new.full_path()},
    'depends': [coterie_command, failing_new],
    'timeout': 300,
  }
  test('chaos_exceptions', exceptions_script, suite: 'chaos', kwargs: exceptions_options)
  chaos_env = {
    'COTERIE': coterie_command.full_path(),
    'CHAOS_CLIENT': chaos_client.full_path(),
    'CHAOS_SHIM': chaos_shim.full_path(),
  }
  chaos_needs = [coterie_command, chaos_client, chaos_shim]
  if is_variable('check_history')
    chaos_env += {'CHECK_HISTORY': check_history.full_path()}
    chaos_needs += check_history
  endif
  test('chaos_crash_matrix', files('crash_matrix.py'), suite: 'chaos', env: chaos_env, depends: [coterie_command, chaos_shim], timeout: 300,
    priority: 1)
  test('chaos_written_files', files('written_files.py'), suite: 'chaos', env: chaos_env, depends: [coterie_command, chaos_shim])
  test('chaos_read_errors', files('read_errors.py'), suite: 'chaos', env: chaos_env, depends: [coterie_command, chaos_shim], timeout: 300)
  test('chaos_first_packet', files('first_packet.py'), suite: 'chaos', env: chaos_env, depends: [coterie_command, chaos_shim], timeout: 180)
  test('chaos_seed_networks', files('seed_networks.py'), suite: 'chaos', env: chaos_env, depends: coterie_command, timeout: 300)
  test('chaos_diagnosis', files('diagnosis.py'), suite: 'long', env: chaos_env, depends: [coterie_command, chaos_shim],
    is_parallel: false, priority: -1, timeout: 400)
  test('chaos_disks', files('diagnosis.py'), args: '--disks', suite: 'long', env: chaos_env,
    depends: [coterie_command, chaos_shim], is_parallel: false, priority: -1, timeout: 400)
  test('long_diagnosis', files('diagnosis.py'), args: ['--members', '20'], suite: 'long', env: chaos_env, depends: [coterie_command, chaos_shim],
    is_parallel: false, timeout: 1800)
  test('long_approved_stops', files('diagnosis.py'), args: ['--seed', '2', '--rounds', '40', 'approved_stops'], suite: 'long', env: chaos_env,
    depends: [coterie_command, chaos_shim], is_parallel: false, timeout: 1800)
  test('long_hogs', files('hogs.py'), suite: 'long', env: {'COTERIE': coterie_command.full_path()}, depends: coterie_command,
    is_parallel: false, timeout: 1200)
  chaos_wire = executable('chaos_wire', 'sites/wire.cpp', override_options: quickly_compiled)
  test('chaos_sites', files('sites/run.py'), suite: 'long', env: chaos_env + {'CHAOS_WIRE': chaos_wire.full_path()}, args: ['--short', 'placement', 'far_leader', 'cut_off'],
    depends: chaos_needs + chaos_wire, is_parallel: false, priority: -1, timeout: 400)
  test('chaos_membership_hour', files('membership_hour.py'), suite: 'long', env: {'COTERIE': coterie_command.full_path()}, args: ['--minutes', '1'],
    depends: coterie_command, is_parallel: false, priority: -1, timeout: 180)
  service_host = executable('service_host', 'service_host.cpp', dependencies: [coterie_dep, fmt_dep, dependency('threads')],
    override_options: hardly_run)
  test('chaos_rack', files('rack.py'), suite: 'chaos', env: chaos_env + {'SERVICE_HOST': service_host.full_path()},
    depends: chaos_needs + service_host, is_parallel: false, priority: -1, timeout: 400)
  test('long_rack', files('rack.py'), args: ['--minutes', '10', '--clients'], suite: 'long', env: chaos_env + {'SERVICE_HOST': service_host.full_path()},
    depends: chaos_needs + service_host, is_parallel: false, timeout: 1800)
  test('long_rack_serial', files('rack.py'), args: ['--minutes', '5', '--serial', '--nodes', '3', '--ttl', '15', '--slow-disks', '300'], suite: 'long',
    env: chaos_env + {'SERVICE_HOST': service_host.full_path()}, depends: chaos_needs + service_host, is_parallel: false, timeout: 1800)
endif

# Many hosts, each in a namespace of its own (by hand: crowd.py, with 20 and with 200, beside Serf).
if is_variable('coterie_command') and have_libcoterie
  crowd_host = executable('crowd_host', 'crowd_host.cpp', include_directories: public_include, link_with: libcoterie,
    dependencies: dependency('threads'), override_options: quickly_compiled)
  crowd_env = {'COTERIE': coterie_command.full_path(), 'CROWD_HOST': crowd_host.full_path(), 'CXX': ' '.join(cpp.cmd_array())}
  test('long_crowd_upgrade', files('crowd.py'), suite: 'long', env: crowd_env, args: ['--nodes', '12', '--only', 'upgrade'],
    depends: [coterie_command, crowd_host], timeout: 600)
  test('chaos_crowd', files('crowd.py'), suite: 'chaos', env: crowd_env,
    args: ['--nodes', '12', '--only', 'work,roll', '--seconds', '1', '--crashes', '1'],
    depends: [coterie_command, crowd_host], timeout: 300, priority: 1)
endif
