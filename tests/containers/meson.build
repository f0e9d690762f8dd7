# The image and the manifests of tools/packaging. The scripts name Debian's own Python, which has the modules of its packages.
if is_variable('pages')
  containers_environment = {'COTERIE': coterie_command.full_path(), 'PYTHONPATH': meson.project_source_root() / 'tests/integration'}
  foreach script : ['pods.py', 'schema.py']
    test('containers_' + fs.stem(script), files(script),
      suite: 'integration',
      env: containers_environment,
      depends: [coterie_command, coterie_bench, libcoterie, pages],
      timeout: 900,
      priority: script == 'pods.py' ? 1 : 0,
    )
  endforeach
  test('long_api_server', files('api_server.py'), suite: 'long', env: containers_environment, depends: coterie_command, timeout: 1800)
endif
