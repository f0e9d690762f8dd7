# What a machine can see of the sources and pages, and whether it sees it.
python = find_program('python3')
repository = meson.project_source_root()

test('check', python, args: repository / 'tools/check', suite: 'style', timeout: 600)
test('defences_are_where_they_were', python, args: [files('defences.py'), '--look'], suite: 'style', timeout: 60)
test('long_defences', python, args: files('defences.py'), suite: 'long', is_parallel: false, timeout: 0)
test('check_self_test', python, args: [files('self_test.py'), repository], suite: 'style', timeout: 120)
test('bench_compare', python, args: files('bench_compare.py'), suite: 'style', timeout: 120)
foreach tool : ['jobs', 'lint_changes', 'report', 'up', 'version']
  test(tool, python, args: files(tool + '.py'), suite: 'style', timeout: 120)
endforeach

foreach release : ['bookworm', 'trixie', 'minimal']
  test('fresh_' + release, files('fresh_root'), args: release, suite: 'long', is_parallel: false, timeout: 0)
endforeach
