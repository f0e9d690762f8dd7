sources = files(
  'cluster.cpp',
  'documents.cpp',
  'items.cpp',
  'metrics.cpp',
)

# The dashboard is served as one document, so a load balancer cannot mix the files of two versions.
# Its modules are joined in the order of the #include lines, without their imports and exports.
page_lines = []
foreach line : import('fs').read('page/index.html').split('\n')
  if not line.startswith('#include ')
    page_lines += line
    continue
  endif
  foreach included : import('fs').read('page' / line.split()[1]).split('\n')
    if not included.startswith('import ')
      page_lines += included.startswith('export ') ? included.substring(7) : included
    endif
  endforeach
endforeach
sources += configure_file(
  input: 'page/page.cpp.in',
  output: 'page.cpp',
  configuration: {'PAGE': '\n'.join(page_lines)},
)
uses = [wire_dep, base_dep, nlohmann_json_dep]
uses_privately = [prometheus_cpp_core_dep]
