# The public headers, relative to this folder: ['coterie/coterie.hpp', ...]
public_include = include_directories('.')
public_headers = files(
  'coterie/abi.hpp',
  'coterie/asio.hpp',
  'coterie/async.hpp',
  'coterie/backup.hpp',
  'coterie/caches.hpp',
  'coterie/common.hpp',
  'coterie/config.hpp',
  'coterie/coterie.h',
  'coterie/coterie.hpp',
  'coterie/election.hpp',
  'coterie/error.hpp',
  'coterie/files.hpp',
  'coterie/index_feed.hpp',
  'coterie/instances.hpp',
  'coterie/jobs.hpp',
  'coterie/journal.hpp',
  'coterie/kv.hpp',
  'coterie/locks.hpp',
  'coterie/messages.hpp',
  'coterie/node.hpp',
  'coterie/node_settings.hpp',
  'coterie/queue.hpp',
  'coterie/serializer.hpp',
  'coterie/version.h',
)
install_headers(public_headers, preserve_path: true)
