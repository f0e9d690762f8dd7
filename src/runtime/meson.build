sources = files(
  'clocks.cpp',
  'credential_thread.cpp',
  'credentials.cpp',
  'driver.cpp',
  'inbox.cpp',
  'lease_page.cpp',
  'log_thread.cpp',
  'standard_error.cpp',
  'start.cpp',
  'store_thread.cpp',
  'turn_meter.cpp',
  'zone_thread.cpp',
  'doors/api_server.cpp',
  'doors/control.cpp',
  'doors/control_doors.cpp',
  'doors/control_names.cpp',
)
uses = [threads_dep, gateway_dep, render_dep, net_dep, secure_dep, store_dep, engine_dep, wire_dep, zones_dep, base_dep, asio_dep]
