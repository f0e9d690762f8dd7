sources = files(
  'codec_genesis.cpp',
  'codec_gossip.cpp',
  'codec_raft.cpp',
  'codec_record.cpp',
  'coding.cpp',
  'conditions.cpp',
  'frame.cpp',
  'log_entry.cpp',
)
uses = [swim_dep, raft_dep, machine_dep, base_dep]
uses_privately = [schemas_dep]
