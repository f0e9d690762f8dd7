# Drivers of what `coterie bench` is compared with (tests/bench/peers/peers.py): the same threads with nothing in them, and other
# systems. Those are optional, like the systems themselves, and never part of the tests: etcd needs libgrpc++-dev and protobuf-compiler-grpc, NATS needs libnats-dev.
peer_bare = executable('peer_bare', 'bare.cpp', dependencies: [fmt_dep, dependency('threads')])
if is_variable('coterie_command')
  test('timing_bench_bare', files('bare.py'),
    suite: 'timing',
    env: {'COTERIE': coterie_command.full_path(), 'BARE': peer_bare.full_path()},
    depends: [coterie_command, coterie_bench, peer_bare],
    kwargs: alone,
  )
endif
grpc_dep = dependency('grpc++', required: false, allow_fallback: false)
protobuf_dep = dependency('protobuf', required: false, allow_fallback: false)
protoc = find_program('protoc', required: false)
grpc_plugin = find_program('grpc_cpp_plugin', required: false)
if grpc_dep.found() and protobuf_dep.found() and protoc.found() and grpc_plugin.found()
  etcd_api = []
  foreach part : ['etcd', 'etcd_lock']
    etcd_api += custom_target(part + '_api',
      input: part + '.proto',
      output: [part + '.pb.h', part + '.pb.cc', part + '.grpc.pb.h', part + '.grpc.pb.cc'],
      command: [protoc, '--proto_path', '@CURRENT_SOURCE_DIR@', '--cpp_out', '@OUTDIR@', '--grpc_out', '@OUTDIR@',
                '--plugin=protoc-gen-grpc=' + grpc_plugin.full_path(), '@INPUT@'],
    )
  endforeach
  foreach part : ['etcd', 'etcd_lock']
    executable('peer_' + part, part + '.cpp', etcd_api,
      dependencies: [grpc_dep, protobuf_dep, fmt_dep],
      override_options: ['warning_level=1', 'werror=false'],
      build_by_default: false,
    )
  endforeach
endif
nats_dep = dependency('libnats', required: false, allow_fallback: false)
if nats_dep.found()
  executable('peer_nats', 'nats.cpp',
    dependencies: [nats_dep, fmt_dep],
    build_by_default: false,
  )
endif
