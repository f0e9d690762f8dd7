sources = files(
  'durable_mark.cpp',
  'page_sums.cpp',
  'table_writer.cpp',
)
apart = files('wal.cpp')
uses = [rocksdb_dep]
