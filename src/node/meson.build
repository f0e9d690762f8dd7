sources = files(
  'activities.cpp',
  'activity.cpp',
  'applied.cpp',
  'broken_links.cpp',
  'calls.cpp',
  'cluster_health.cpp',
  'codec_command.cpp',
  'codec_peer.cpp',
  'codec_record.cpp',
  'codec_request.cpp',
  'codec_response.cpp',
  'ending.cpp',
  'engine.cpp',
  'member_feed.cpp',
  'new_cluster.cpp',
  'overview.cpp',
  'peers.cpp',
  'report.cpp',
  'services.cpp',
  'turns.cpp',
)
uses = [services_dep, kernel_dep, wire_dep, machine_dep, base_dep]
uses_privately = [schemas_dep]
