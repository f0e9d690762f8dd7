// The part of an application that uses gflags but not RocksDB. Its function returns a problem, or null.
#include <string>

#include <gflags/gflags.h>

// RocksDB's tools have flags with these names.
DEFINE_string(output_dir, "mine", "The directory for results");
DEFINE_int32(value_interval, 7, "The distance between values");

extern "C" const char* use_own_libraries() {
  if (FLAGS_output_dir != "mine" || FLAGS_value_interval != 7) return "a flag has changed";
  std::string value;
  return gflags::GetCommandLineOption("trace_path", &value) ? "the application has a flag of RocksDB" : nullptr;
}
