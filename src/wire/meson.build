# Names of the files in schemas/ without .capnp; each gives wire/schemas/<name>.capnp.h.
schemas = ['common', 'gossip', 'genesis', 'raft', 'queue', 'kv', 'command', 'record', 'peer', 'client']
subdir('schemas')

sources = files(
  'coding.cpp',
  'frame.cpp',
  'codec_gossip.cpp',
  'codec_genesis.cpp',
  'codec_raft.cpp',
  'log_entry.cpp',
  'codec_command.cpp',
  'codec_queue.cpp',
  'codec_kv.cpp',
  'codec_token.cpp',
  'codec_record.cpp',
  'codec_peer.cpp',
  'codec_request.cpp',
  'codec_response.cpp',
  'response_size.cpp',
  'variants.cpp',
)
uses = [swim_dep, raft_dep, machine_dep, base_dep]
uses_privately = [schemas_dep]
