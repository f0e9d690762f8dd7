sources = files(
  'background_threads.cpp',
  'checked_files.cpp',
  'rocksdb_log.cpp',
  'directory.cpp',
  'durable_mark.cpp',
  'erased_ranges.cpp',
  'erased_rows.cpp',
  'failure_latch.cpp',
  'giving_way.cpp',
  'incoming.cpp',
  'log_rows.cpp',
  'manifest_end.cpp',
  'opening.cpp',
  'page_sums.cpp',
  'rocks.cpp',
  'spare_descriptors.cpp',
  'store.cpp',
  'table_properties.cpp',
  'table_writer.cpp',
  'wal.cpp',
)
uses = [threads_dep, base_dep]
uses_privately = [rocksdb_dep]
