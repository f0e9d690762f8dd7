# Tests of the README and the manual. They share the helpers of tests/integration.
test('docs_site', files('mkdocs_site.py'), suite: 'docs', timeout: 300)
test('docs_alert_rules', files('alert_rules.py'), suite: 'docs', timeout: 300)
test('docs_interfaces', files('interfaces.py'), suite: ['docs', 'quick'], timeout: 300)

if is_variable('coterie_command')
  docs_environment = {'COTERIE': coterie_command.full_path(), 'LIBCOTERIE': libcoterie.full_path()}
  test('docs_references', files('references.py'), suite: 'docs', env: docs_environment, depends: coterie_command, timeout: 300)
  test('docs_run_a_cluster', files('run_a_cluster.py'), suite: 'docs', env: docs_environment, depends: coterie_command, timeout: 480)
  test('long_docs_generated_client', files('generated_client.py'), suite: 'long', env: docs_environment, depends: coterie_command, timeout: 0)
  foreach page : ['README.md', 'docs/tutorial/first-cluster.md', 'docs/tutorial/python-worker.md', 'docs/tutorial/embed-in-cpp.md']
    test('docs_' + fs.stem(page).underscorify().to_lower(), files('run_page.py'),
      args: meson.project_source_root() / page,
      suite: page == 'README.md' ? ['docs', 'quick'] : 'docs',
      env: docs_environment,
      depends: [coterie_command, libcoterie],
      timeout: 480,
    )
  endforeach
endif
