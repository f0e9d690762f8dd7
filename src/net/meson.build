sources = files(
  'byte_stream.cpp',
  'control_place.cpp',
  'datagram_port.cpp',
  'endpoint.cpp',
  'frame_stream.cpp',
  'host_names.cpp',
  'listening.cpp',
  'lookups.cpp',
  'loopback.cpp',
  'resolver.cpp',
  'sealed_port.cpp',
  'strangers.cpp',
  'transport.cpp',
)
uses = [secure_dep, wire_dep, base_dep, asio_dep]
