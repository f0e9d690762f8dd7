sources = files(
  'cluster.cpp',
  'documents.cpp',
  'items.cpp',
  'job_definition.cpp',
  'metrics.cpp',
)

# The dashboard is served as one document, so a load balancer cannot mix the files of two versions.
# Its modules are joined in the order of the #include lines, without imports, exports, comment lines
# and indentation. tests/integration/page/mock.py does the same.
page_lines = []
foreach line : import('fs').read('page/index.html').split('\n')
  if not line.startswith('#include ')
    page_lines += line
    continue
  endif
  foreach included : import('fs').read('page' / line.split()[1]).split('\n')
    code = included.strip()
    if not code.startswith('import ') and not code.startswith('//')
      page_lines += code.startswith('export ') ? code.substring(7) : code
    endif
  endforeach
endforeach
sources += configure_file(
  input: 'page/page.cpp.in',
  output: 'page.cpp',
  configuration: {'PAGE': '\n'.join(page_lines)},
)
uses = [node_dep, base_dep, nlohmann_json_dep]
uses_privately = [prometheus_cpp_core_dep]
