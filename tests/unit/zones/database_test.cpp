// A folder of zones: names, links, updates, and what is no zone.
#include <filesystem>

#include "catch.hpp"
#include "folder.hpp"
#include "zones/database.hpp"

namespace coterie::zones {
namespace {

using std::chrono::hours;

struct some_zones : own_database {
  some_zones() {
    put("Europe/Berlin", tzif_of("CET-1CEST,M3.5.0,M10.5.0/3", 3'600));
    put("America/Argentina/Salta", tzif_of("<-03>3", -3 * 3'600));
    put("EST", tzif_of("EST5", -5 * 3'600));
    put("tzdata.zi", "# version 2026a\n# more\n");
    put("zone.tab", "a table");
    put("posix/EST", tzif_of("EST5", -5 * 3'600));
    put("localtime", tzif_of("CET-1", 3'600));
    put("README", "a text");
    std::filesystem::create_symlink("Berlin", root / "Europe/Busingen");
  }
};

TEST_CASE("a folder of zones is a database with a version") {
  const some_zones disk;
  const auto zones = load(disk.root);
  CHECK(zones.version == "2026a");
  CHECK(zones.rules.size() == 4);
  REQUIRE(zones.find("Europe/Busingen") != nullptr);
  CHECK(zones.find("Europe/Busingen") == zones.find("Europe/Berlin"));
  CHECK(zones.find("America/Argentina/Salta")->initial_offset == -hours(3));
  CHECK(zones.find("posix/EST") == nullptr);
  CHECK(zones.find("localtime") == nullptr);
  CHECK(load(disk.root / "nowhere").rules.empty());
  CHECK(load(disk.root / "nowhere").version.empty());
}

TEST_CASE("a database without a name is told by what it says") {
  const some_zones disk, other;
  std::filesystem::remove(disk.root / "tzdata.zi");
  std::filesystem::remove(other.root / "tzdata.zi");
  const auto version = load(disk.root).version;
  CHECK(version.starts_with("without a name ("));
  CHECK(load(other.root).version == version);
  other.put("EST", tzif_of("EST6", -6 * 3'600));
  CHECK(load(other.root).version != version);
}

TEST_CASE("an update is seen, and what it breaks stays as it was") {
  const some_zones disk;
  const auto seen = fingerprint(disk.root);
  const auto before = load(disk.root);
  CHECK(fingerprint(disk.root) == seen);
  disk.put("EST", tzif_of("EST6", -6 * 3'600));
  disk.put("Europe/Berlin", "TZif2, cut");
  std::filesystem::remove(disk.root / "America/Argentina/Salta");
  disk.put("tzdata.zi", "# version 2026b\n");
  CHECK(fingerprint(disk.root) != seen);
  const auto after = load(disk.root, before);
  CHECK(after.version == "2026b");
  CHECK(after.find("EST")->initial_offset == -hours(6));
  CHECK(after.find("Europe/Berlin") == before.find("Europe/Berlin"));
  CHECK(after.find("America/Argentina/Salta") == before.find("America/Argentina/Salta"));
  std::filesystem::remove_all(disk.root);
  CHECK(load(disk.root, after).version == "2026b");
  CHECK(load(disk.root, after).rules == after.rules);
}

TEST_CASE("one zone by its name, in any case") {
  const some_zones disk;
  CHECK(load_zone(disk.root, "Europe/Berlin")->name == "Europe/Berlin");
  CHECK(load_zone(disk.root, "europe/BERLIN")->name == "Europe/Berlin");
  CHECK(load_zone(disk.root, "est")->name == "EST");
  CHECK(load_zone(disk.root, "utc") == calendar::zone_rules::utc());
  CHECK(load_zone(disk.root / "nowhere", "UTC") == calendar::zone_rules::utc());
  disk.put("Europe/Paris", "TZif2, cut");
  CHECK(load_zone(disk.root, "europe/paris").error().message ==
        "the rules of time zone Europe/Paris are damaged: install tzdata again");
}

TEST_CASE("a former name is known without a file of its own") {
  const some_zones disk;
  disk.put(
      "tzdata.zi",
      "# version 2026a\nL Europe/Berlin Old/Berlin\nL EST US/Eastern\nL Europe/Berlin EST\nL Europe/Gone Old/Gone\n"
      "L ../outside Old/Outside\nL EST ../outside\nL \nL EST");
  const auto zones = load(disk.root);
  CHECK(zones.rules.size() == 6);
  CHECK(zones.find("Old/Berlin") == zones.find("Europe/Berlin"));
  CHECK(zones.find("US/Eastern") == zones.find("EST"));
  CHECK(zones.find("EST")->initial_offset == -hours(5));
  CHECK(load_zone(disk.root, "us/eastern")->name == "US/Eastern");
  CHECK(load_zone(disk.root, "US/Eastern")->initial_offset == -hours(5));
  CHECK_FALSE(load_zone(disk.root, "Old/Gone"));
  CHECK_FALSE(load_zone(disk.root, "Old/Outside"));
}

TEST_CASE("what is no name of a zone") {
  const some_zones disk;
  disk.put("../" + disk.root.filename().string() + ".outside", tzif_of("EST5", 0));
  const auto outside = disk.root.string() + ".outside";
  for (const std::string& name :
       {std::string(), std::string("Europe"), std::string("Europe/"), std::string("/EST"), std::string("./EST"),
        std::string("Europe/../EST"), std::string("../../../../../../etc/passwd"), outside,
        "../" + disk.root.filename().string() + ".outside", std::string("posix/EST"), std::string("localtime"),
        std::string("zone.tab"), std::string("README"), std::string("EST\0", 4), std::string("Mars/Olympus"),
        std::string(100'000, 'a')}) {
    INFO(name.substr(0, 100));
    const auto found = load_zone(disk.root, name);
    REQUIRE_FALSE(found);
    CHECK(found.error().code == errc::bad_argument);
    CHECK(found.error().message == "time zone '" + name + "' is not known: use a name like Europe/Berlin or UTC");
  }
  CHECK(load_zone(disk.root / "nowhere", "Europe/Berlin").error().message ==
        "time zone 'Europe/Berlin' is not known because this machine has no time zone database: install tzdata, or use "
        "UTC");
  std::filesystem::remove(outside);
}

}  // namespace
}  // namespace coterie::zones
