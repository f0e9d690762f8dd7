// The part of an application that uses coterie's dependencies, and those of RocksDB, for its own purposes. Each
// function returns a problem, or null.
#include <array>
#include <cstddef>
#include <string>

#include <capnp/any.h>
#include <capnp/message.h>
#include <gflags/gflags.h>
#include <kj/exception.h>
#include <openssl/evp.h>
#include <openssl/ssl.h>
#include <prometheus/counter.h>
#include <prometheus/registry.h>
#include <prometheus/text_serializer.h>
#include <rocksdb/c.h>

DEFINE_string(greeting, "hello", "The text that the application stores");

namespace {

/// Writes a compressed table and reads it. RocksDB refuses a compression whose library it lacks.
const char* use_rocksdb(int compression) {
  const auto name = "own-" + std::to_string(compression);
  const std::string value(100'000, 'x');
  char* error = nullptr;
  auto* const options = rocksdb_options_create();
  rocksdb_options_set_create_if_missing(options, 1);
  rocksdb_options_set_compression(options, compression);
  auto* const db = rocksdb_open(options, name.c_str(), &error);
  if (error != nullptr) return error;
  auto* const writing = rocksdb_writeoptions_create();
  auto* const reading = rocksdb_readoptions_create();
  rocksdb_put(db, writing, "k", 1, value.data(), value.size(), &error);
  rocksdb_compact_range(db, nullptr, 0, nullptr, 0);
  std::size_t size = 0;
  char* const found = rocksdb_get(db, reading, "k", 1, &size, &error);
  const bool is_equal = found != nullptr && std::string(found, size) == value;
  rocksdb_free(found);
  rocksdb_readoptions_destroy(reading);
  rocksdb_writeoptions_destroy(writing);
  rocksdb_close(db);
  rocksdb_options_destroy(options);
  return error != nullptr || is_equal ? error : "RocksDB returns another value";
}

const char* use_capnp() {
  capnp::MallocMessageBuilder message;
  auto root = message.initRoot<capnp::AnyPointer>();
  root.setAs<capnp::Text>(FLAGS_greeting.c_str());
  if (root.asReader().getAs<capnp::Text>() != "hello") return "Cap'n Proto returns another text";
  try {
    root.asReader().getAs<capnp::AnyStruct>();
    return "Cap'n Proto reads a text as a struct";
  } catch (const kj::Exception&) {
    return nullptr;
  }
}

const char* use_prometheus() {
  prometheus::Registry registry;
  prometheus::BuildCounter().Name("own_total").Register(registry).Add({}).Increment(3);
  const auto text = prometheus::TextSerializer().Serialize(registry.Collect());
  return text.find("\nown_total 3") != text.npos ? nullptr : "prometheus-cpp omits the counter";
}

const char* use_openssl() {
  std::array<unsigned char, EVP_MAX_MD_SIZE> digest{};
  if (EVP_Digest("abc", 3, digest.data(), nullptr, EVP_sha256(), nullptr) != 1 || digest[0] != 0xba)
    return "OpenSSL computes another digest";
  SSL_CTX* const context = SSL_CTX_new(TLS_client_method());
  if (context == nullptr) return "OpenSSL creates no TLS context";
  SSL_CTX_free(context);
  return nullptr;
}

}  // namespace

extern "C" const char* use_own_libraries() {
  std::string flag;
  if (!gflags::GetCommandLineOption("greeting", &flag) || flag != "hello") return "gflags has lost the flag";
  // conda-forge builds RocksDB without bzip2.
  for (const int compression :
       {rocksdb_snappy_compression, rocksdb_zlib_compression, rocksdb_lz4_compression, rocksdb_zstd_compression})
    if (const char* problem = use_rocksdb(compression)) return problem;
  for (const auto use : {use_capnp, use_prometheus, use_openssl})
    if (const char* problem = use()) return problem;
  return nullptr;
}
