# The benchmark of all features. run.py builds its own drivers, so that it can also measure another checkout.
test('bench_features_marks', files('report_test.py'), suite: 'style', env: {'PYTHONDONTWRITEBYTECODE': '1'})
if is_variable('coterie_command')
  test('long_bench_features', files('run.py'), args: ['--smoke', '--build', meson.project_build_root()],
    suite: 'long', depends: coterie_command, is_parallel: false, timeout: 3600)
endif
