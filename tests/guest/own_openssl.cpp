// Stands for an application's own OpenSSL, which neither the node nor the system's libssl may call.
#include <cstdlib>

extern "C" [[gnu::visibility("default")]] void* EVP_MD_CTX_new();
extern "C" void* EVP_MD_CTX_new() { std::abort(); }
