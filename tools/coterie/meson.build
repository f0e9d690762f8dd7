# The command. It knows the cluster through the public API and through the control socket (net, wire).
sources = files(
  'main.cpp',
  'words/bench.cpp',
  'words/cluster.cpp',
  'words/grammar.cpp',
  'words/jobs.cpp',
  'words/journals.cpp',
  'words/kv.cpp',
  'words/locks.cpp',
  'words/messages.cpp',
  'words/nodes.cpp',
  'words/numbers.cpp',
  'words/queues.cpp',
  'words/settings.cpp',
  'words/tokens.cpp',
  'bench/agents.cpp',
  'bench/bench.cpp',
  'bench/bench_cache.cpp',
  'bench/bench_cluster.cpp',
  'bench/bench_jobs.cpp',
  'bench/bench_membership.cpp',
  'bench/bench_queue.cpp',
  'bench/cache_allocator.cpp',
  'bench/cache_mixes.cpp',
  'bench/caffeine.cpp',
  'bench/measure.cpp',
  'bench/serf.cpp',
  'commands/backup.cpp',
  'commands/cluster.cpp',
  'commands/crontab.cpp',
  'commands/crontab_times.cpp',
  'commands/dev.cpp',
  'commands/import.cpp',
  'commands/job.cpp',
  'commands/job_orders.cpp',
  'commands/journal.cpp',
  'commands/key.cpp',
  'commands/kv.cpp',
  'commands/line_import.cpp',
  'commands/lock.cpp',
  'commands/plugin.cpp',
  'commands/questions.cpp',
  'commands/queue.cpp',
  'commands/queue_task.cpp',
  'commands/queue_work.cpp',
  'commands/talk.cpp',
  'commands/token.cpp',
  'doctor/doctor.cpp',
  'doctor/doctor_disk.cpp',
  'doctor/doctor_machine.cpp',
  'doctor/doctor_network.cpp',
  'doctor/seed_probe.cpp',
  'doctor/support.cpp',
  'node/client.cpp',
  'node/lease_clocks.cpp',
  'node/remote.cpp',
  'node/restarts.cpp',
  'node/tcp.cpp',
  'run/config.cpp',
  'run/local_cluster.cpp',
  'run/log.cpp',
  'run/manifests.cpp',
  'run/run.cpp',
  'run/run_notes.cpp',
  'run/runner.cpp',
  'run/sample.cpp',
  'run/settings.cpp',
  'shell/account.cpp',
  'shell/line_writer.cpp',
  'shell/errors.cpp',
  'shell/libraries.cpp',
  'shell/local_times.cpp',
  'shell/output.cpp',
  'shell/piped_command.cpp',
  'shell/process.cpp',
  'shell/synced.cpp',
  'shell/text.cpp',
)
# Hosts choose their allocator themselves; the command's is chosen here.
jemalloc_dep = dependency('jemalloc', required: get_option('jemalloc'), allow_fallback: false)
if jemalloc_dep.found()
  sources += files('allocator.cpp')
endif
if sources.length() > 0 and have_libcoterie
  # Most commands only speak to a node, and these libraries take long to load. The linker leaves out each of which all that
  # is used has a stand-in: docs/internals/decisions/0024-the-command-loads-on-demand.md.
  on_demand = []
  foreach name, found : {'rocksdb': rocksdb_dep, 'ssl': openssl_dep, 'crypto': openssl_dep, 'prometheus-cpp-core': prometheus_cpp_core_dep}
    file = found.get_variable(pkgconfig: 'libdir', default_value: '') / 'lib@0@.so'.format(name)
    if host_machine.cpu_family() in ['x86_64', 'aarch64'] and fs.exists(file)
      on_demand += file
    endif
  endforeach
  stand_ins = static_library('stand_ins',
    custom_target('stand_ins',
      input: layer_libraries,
      output: 'stand_ins.cpp',
      command: [find_program('python3'), files('../libraries/loaded_on_demand.py'), '@OUTPUT@', on_demand, '--', '@INPUT@'],
      depend_files: ['../libraries/bound_later.py', on_demand],
    ),
    override_options: ['unity=off', 'b_lto=false'],
  )
  # It has the layers in itself, not libcoterie: so it starts wherever it is installed.
  coterie_command = executable('coterie', sources,
    include_directories: include_directories('.'),
    cpp_args: get_option('optimization') in ['0', 'g'] ? ['-DCOTERIE_QUICK_BUILD'] : [],
    dependencies: [api_dep, settings_dep, http_dep, net_dep, secure_dep, wire_dep, zones_dep, base_dep, cli11_dep, tomlplusplus_dep, nlohmann_json_dep,
      jemalloc_dep, cpp.find_library('dl', required: false)],
    link_whole: stand_ins,
    override_options: merged,
    install: true,
  )
endif
