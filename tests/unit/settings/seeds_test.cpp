// Seed lists as people type them.
#include "settings/seeds.hpp"

#include "catch.hpp"
#include "settings/check.hpp"
#include "swim/genesis.hpp"

using namespace coterie;
using namespace coterie::settings;

TEST_CASE("seeds are separated by commas, semicolons or white space") {
  const auto items = GENERATE(texts{"db_1", "[::1]:2"}, texts{"db_1", " [::1]:2", " "}, texts{"db_1, [::1]:2,"},
                              texts{"db_1;[::1]:2"}, texts{"db_1\r\n\t[::1]:2"}, texts{"a=db_1 b=[::1]:2"});
  const auto seeds = read_seeds(items).value();
  CHECK(seeds.addresses == std::vector<address>{{"db_1", default_port}, {"::1", 2}});
  CHECK(seeds.warning.empty());
}

TEST_CASE("a list that 1.0.0 accepted is at worst kept with a warning") {
  const std::string item = GENERATE("21501", "\"b\"", "${B}", "b:1;c:x", "b=", "a;b", "x=A:0");
  settings::values all;
  all.seeds = {"a", item};
  CHECK(check(all));
  CHECK(all_warnings(all).size() == 1);
  CHECK(read_seeds(all.seeds).value().addresses ==
        std::vector<address>{{"a", default_port}, address::parse(item).value()});
}

TEST_CASE("semicolons never make a list too long to start a node") {
  std::string item;
  for (std::size_t i = 0; i < swim::max_seeds; ++i) item += "n" + std::to_string(i) + ";";
  CHECK(read_seeds({item}).value().addresses.size() == swim::max_seeds);
  CHECK(read_seeds({item, "a"}).value().addresses.size() == 2);
}

TEST_CASE("the error for a seed list names its cause") {
  for (const auto& [item, cause] : pairs{{"http://a", "URL"},
                                         {"a=http://a:1", "URL"},
                                         {"10.0.0.1/24", "'/'"},
                                         {"a 7400", "'7400' has a number"},
                                         {"", "empty"},
                                         {" ", "empty"}}) {
    const auto seeds = read_seeds({item});
    INFO(item);
    CHECK((!seeds && seeds.error().message.find(cause) != std::string::npos));
  }
  CHECK_FALSE(read_seeds({"a", ""}));
}
