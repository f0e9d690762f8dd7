# Each NAME.capnp yields wire/schemas/NAME.capnp.h. The annotated ones also yield their codecs, as NAME.codec.h.
annotated = files(
  'common.capnp', 'queue.capnp', 'kv.capnp', 'session.capnp', 'command.capnp', 'session_calls.capnp', 'client.capnp',
)
schemas = annotated + files('codec.capnp', 'gossip.capnp', 'genesis.capnp', 'raft.capnp', 'record.capnp', 'peer.capnp')

# Schemas import one another, so every output depends on all of them.
compile_schema = [capnp_program, 'compile', '--src-prefix=' + meson.current_source_dir(), '@INPUT@']
generated = []
generated_headers = []
foreach schema : schemas
  generated += custom_target(
    input: schema,
    output: ['@PLAINNAME@.h', '@PLAINNAME@.c++'],
    command: [compile_schema, '-oc++:@OUTDIR@'],
    depend_files: schemas,
  )
  generated_headers += generated[-1][0]
endforeach
foreach schema : annotated
  generated_headers += custom_target(
    input: schema,
    output: '@BASENAME@.codec.h',
    command: [compile_schema, '-o' + codec_generator.full_path() + ':@OUTDIR@'],
    depends: codec_generator,
    depend_files: schemas,
  )
endforeach

schemas_library = static_library('coterie_schemas', generated,
  dependencies: [capnp_dep, kj_dep],
  cpp_args: '-w',
  override_options: ['warning_level=0', 'werror=false'],
  gnu_symbol_visibility: 'hidden',
  pic: true,
)
layer_libraries += schemas_library
schemas_dep = declare_dependency(sources: generated_headers, link_with: schemas_library, dependencies: [capnp_dep, kj_dep])
