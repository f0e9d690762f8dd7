# What a machine can see of the sources and pages, and whether it sees it.
python = find_program('python3')
repository = meson.project_source_root()

test('check', python, args: repository / 'tools/check', suite: 'style', timeout: 180)
test('defences_are_where_they_were', python, args: [files('defences.py'), '--look'], suite: 'style', timeout: 60)
test('debian_13', python, args: [files('debian_13.py'), repository, meson.project_build_root() / 'debian_13'], suite: 'style', timeout: 900,
  priority: 1)
test('check_self_test', python, args: [files('self_test.py'), repository], suite: 'style', timeout: 120)
test('bench_compare', python, args: files('bench_compare.py'), suite: 'style', timeout: 120)
