# The schemas of the top-level unions, and the rules for all schemas. Each NAME.capnp yields NAME.capnp.h in this build
# directory, and imports others as "/NAME.capnp". The annotated ones also yield their codecs, as NAME.codec.h.
annotated = files('../../wire/schemas/common.capnp', 'command.capnp', 'client.capnp')
schema_folders = ['.', '../../wire/schemas']
foreach service : service_names
  if fs.exists('../../services' / service / service + '.capnp')
    annotated += files('../../services' / service / service + '.capnp')
    schema_folders += '../../services' / service
  endif
endforeach
schemas = annotated + files('peer.capnp')
foreach name : ['codec', 'genesis', 'gossip', 'raft', 'record']
  schemas += files('../../wire/schemas' / name + '.capnp')
endforeach

compile_schema = [capnp_program, 'compile', '@INPUT@']
foreach folder : schema_folders
  compile_schema += ['-I' + meson.current_source_dir() / folder, '--src-prefix=' + meson.current_source_dir() / folder]
endforeach
# conda-forge's compiler does not find its own standard schemas.
compile_schema += '-I' + capnp_dep.get_variable(pkgconfig: 'includedir', default_value: meson.current_source_dir())

# Schemas import one another, so every output depends on all of them.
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
generated_headers += custom_target(
  output: 'released.codec.h',
  command: [find_program('python3'), files('../../../tools/checks/schemas.py'), 'sizes'],
  depend_files: '../../wire/schemas/released.txt',
  capture: true,
)

schemas_library = static_library('coterie_schemas', generated,
  dependencies: capnp_deps,
  cpp_args: '-w',
  override_options: ['warning_level=0', 'werror=false'] + merged,
  gnu_symbol_visibility: 'hidden',
  pic: true,
)
layer_libraries += schemas_library
schemas_dep = declare_dependency(
  sources: generated_headers,
  include_directories: include_directories('.'),
  link_with: schemas_library,
  dependencies: capnp_deps,
)
