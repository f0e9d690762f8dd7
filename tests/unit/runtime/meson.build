sources = files(
  'api_mail_test.cpp',
  'busy_wait_test.cpp',
  'cgroup_test.cpp',
  'control_test.cpp',
  'credentials_test.cpp',
  'disk_prober_test.cpp',
  'driver_test.cpp',
  'inbox_test.cpp',
  'lease_page_test.cpp',
  'log_thread_test.cpp',
  'store_thread_test.cpp',
  'turn_meter_test.cpp',
  'warning_list_test.cpp',
)
uses = [api_dep] # to recover a damaged home
