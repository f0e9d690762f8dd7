sources = files(
  'cluster.cpp',
  'documents.cpp',
  'items.cpp',
  'metrics.cpp',
)
sources += configure_file(
  input: 'page/page.cpp.in',
  output: 'page.cpp',
  configuration: {'PAGE': import('fs').read('page/index.html')},
)
uses = [wire_dep, base_dep, nlohmann_json_dep]
uses_privately = [prometheus_cpp_core_dep]
