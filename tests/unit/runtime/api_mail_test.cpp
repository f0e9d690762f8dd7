// The order in which the API's thread gets the loop's responses.
#include "runtime/doors/api_mail.hpp"

#include "catch.hpp"

using namespace coterie;
using runtime::api_mail;

TEST_CASE("api mail: renewals go first, then small responses, then one large page in each turn") {
  const auto budget = std::make_shared<memory_budget>();
  api_mail mail(budget);
  wire::kv_list page;
  page.values.emplace_back().value.resize(1u << 20);
  api_mail::sender first{1}, second{2}, small{3}, holder{4, api_mail::is_urgent(wire::acquire_lock{})};
  CHECK(mail.add(first, page, true));
  CHECK(!mail.add(second, page, true));
  mail.add(small, wire::done{}, true);
  mail.add(holder, wire::lock_renewed{}, false);

  CHECK(mail.take_urgent().at(0).call == 4);
  std::vector<api_mail::letter> taken;
  CHECK(mail.take_turn(taken));
  REQUIRE(taken.size() == 2);
  CHECK(taken[0].call == 3);
  CHECK(taken[1].call == 1);
  CHECK(!mail.take_turn(taken));
  CHECK(taken.back().call == 2);
  CHECK(budget->used == 0);
}
