// The half of fuzz_home that reads a data directory, as a target of libFuzzer that needs no engine.
#include "kernel/log/recovery.hpp"

#include <cstdint>
#include <cstdlib>

#include "fuzz/image.hpp"

using namespace coterie;

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  const auto image = test::image_of({reinterpret_cast<const std::byte*>(data), size});
  const auto found = engine::recover(image, 1, 1, size % 2 == 1);
  if (!found && found.error().message.empty()) std::abort();
  return 0;
}
