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
  coterie::node_settings first;
  first.set("key", folder / "cluster.key").set("session-ttl", "60s").set("call-timeout", "60s");
  auto second = first;
  first.set("name", "a").set("bind", words[2]).set("data", folder / "a").set("bootstrap", "single");
  first.set("http", words[3]).set("api", words[4]);
  first.set("api-certificate", folder / "api.pem").set("api-certificate-key", folder / "api.key");
  second.set("name", "b").set("bind", "127.0.0.1:0").set("data", folder / "b").set("seeds", words[2]);

  const auto a = coterie::node::start(first), b = coterie::node::start(second);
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
