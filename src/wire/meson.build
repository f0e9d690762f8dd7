subdir('schemas')

sources = files(
  'coding.cpp',
  'frame.cpp',
  'codec_gossip.cpp',
  'codec_genesis.cpp',
  'codec_raft.cpp',
  'log_entry.cpp',
  'codec_command.cpp',
  'codec_job.cpp',
  'codec_record.cpp',
  'codec_peer.cpp',
  'codec_request.cpp',
  'codec_response.cpp',
  'request.cpp',
  'response_size.cpp',
  'variants.cpp',
)
uses = [swim_dep, raft_dep, machine_dep, base_dep]
uses_privately = [schemas_dep]
