// The disk probe on a real directory.
#include "runtime/disk_prober.hpp"

#include <filesystem>
#include <future>
#include <string>
#include <utility>

#include "support/catch.hpp"
#include "support/temporary_directory.hpp"

TEST_CASE("a disk probe leaves no file, and does not recreate a deleted directory") {
  const coterie::test::temporary_directory place;
  const auto data = place / "data";
  std::filesystem::create_directory(data);
  std::promise<std::string> result;
  coterie::runtime::disk_prober prober(
      data, [&](coterie::engine::disk_probed probed) { std::exchange(result, {}).set_value(std::move(probed.error)); });
  const auto probe = [&] {
    auto error = result.get_future();
    prober.submit({});
    return error.get();
  };
  CHECK(probe().empty());
  CHECK(std::filesystem::is_empty(data));
  std::filesystem::remove(data);
  CHECK(!probe().empty());
  CHECK(!std::filesystem::exists(data));
}
