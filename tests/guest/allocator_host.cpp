// An application for allocators.py. Its two nodes share a cluster key, and one serves `--http` and the API with TLS
// until the standard input ends.
//
// usage: allocator_host FOLDER ADDRESS HTTP_ADDRESS API_ADDRESS
#include <cstdio>
#include <exception>

#include <dlfcn.h>

#include <coterie/node.hpp>

namespace {

/// Uses the system's OpenSSL as a plugin would. These functions free what the C library's strdup has allocated.
bool configure_openssl() {
  void* const library = ::dlopen("libcrypto.so.3", RTLD_NOW);
  if (library == nullptr) return false;
  void* const settings = reinterpret_cast<void* (*)()>(::dlsym(library, "OPENSSL_INIT_new"))();
  reinterpret_cast<int (*)(void*, const char*)>(::dlsym(library, "OPENSSL_INIT_set_config_appname"))(settings, "shop");
  reinterpret_cast<void (*)(void*)>(::dlsym(library, "OPENSSL_INIT_free"))(settings);
  return true;
}

}  // namespace

int main(int count, char** words) try {
  if (count != 5) return 2;
  const std::filesystem::path folder = words[1];
  coterie::node_options first, second;
  first.name = "a";
  first.bind = words[2];
  first.http = words[3];
  first.local_home = folder / "a";
  first.bootstrap_single = true;
  first.key_file = second.key_file = folder / "cluster.key";
  first.session_ttl = second.session_ttl = first.call_timeout = second.call_timeout = std::chrono::seconds(60);
  second.name = "b";
  second.bind = "127.0.0.1:0";
  second.seeds = {first.bind};
  second.local_home = folder / "b";
  coterie::start_terms terms;
  terms.api = words[4];
  terms.api_certificate = folder / "api.pem";
  terms.api_certificate_key = folder / "api.key";

  const auto a = coterie::node::start(first, terms), b = coterie::node::start(second);
  if (!a.wait_ready(std::chrono::seconds(60)) || !b.wait_ready(std::chrono::seconds(60))) return 1;
  std::puts("ready");
  std::fflush(stdout);
  while (std::getchar() != EOF) continue;
  const bool has_own_openssl = ::dlsym(RTLD_DEFAULT, "EVP_MD_CTX_new") != nullptr;
  return has_own_openssl || configure_openssl() ? 0 : 1;
} catch (const std::exception& e) {
  std::puts(e.what());
  return 1;
}
