// The main function of the applications in libraries.py. It uses the application's own libraries before a node starts,
// while the node runs, and after it has stopped. Parts that are not linked in are loaded as plugins.
//
// usage: host [local|global PLUGIN]...
#include <cstdio>
#include <string_view>
#include <vector>

#include <dlfcn.h>

int main(int count, char** words) {
  std::vector<void*> scopes{RTLD_DEFAULT};
  for (int i = 1; i + 1 < count; i += 2) {
    const int scope = std::string_view(words[i]) == "global" ? RTLD_GLOBAL : RTLD_LOCAL;
    scopes.push_back(::dlopen(words[i + 1], RTLD_NOW | scope));
    if (scopes.back() == nullptr) return std::puts(::dlerror()), 1;
  }
  for (const char* step : {"use_own_libraries", "start_node", "use_own_libraries", "stop_node", "use_own_libraries"}) {
    void* function = nullptr;
    for (void* scope : scopes)
      if (function == nullptr) function = ::dlsym(scope, step);
    const char* const problem = function == nullptr ? "it is missing" : reinterpret_cast<const char* (*)()>(function)();
    if (problem != nullptr) return std::printf("%s: %s\n", step, problem), 1;
  }
  for (void* scope : scopes)
    if (scope != RTLD_DEFAULT) ::dlclose(scope);
  return 0;
}
