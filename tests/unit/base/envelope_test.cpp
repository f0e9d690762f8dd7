// An envelope owns one value of a listed type.
#include "base/envelope.hpp"

#include <memory>
#include <string>

#include "base/overloaded.hpp"
#include "catch.hpp"

namespace {

using namespace coterie;

struct word {
  std::string text;
};
struct counted {
  std::shared_ptr<int> owners;
};
struct number {
  int value = 0;
};
struct unlisted {};

template <class T>
struct test_list {};
using first_types = type_list<word, counted>;
template <listed_in<first_types> T>
struct test_list<T> : first_types {};
using second_types = type_list<number>;
template <listed_in<second_types> T>
struct test_list<T> : second_types {};

using box = envelope<descriptor<test_list>>;
static_assert(std::is_convertible_v<word, box> && !std::is_constructible_v<box, unlisted>);

TEST_CASE("an envelope tells apart the types that have the same position in different lists") {
  const box b = number{7};
  CHECK(b.is_in<second_types>());
  CHECK(!b.is_in<first_types>());
  CHECK(get_if<word>(&b) == nullptr);
  CHECK(get<number>(b).value == 7);
  CHECK(!holds_alternative<word>(box()));
}

TEST_CASE("an envelope copies, moves and destroys its value") {
  const auto owners = std::make_shared<int>();
  {
    box a = counted{owners};
    box b = a;
    CHECK(owners.use_count() == 3);
    const box c = std::move(a);
    CHECK(owners.use_count() == 3);
    b = word{"x"};
    CHECK(owners.use_count() == 2);
    a = b;
    get<word>(b).text = "y";
    CHECK(get<word>(a).text == "x");
  }
  CHECK(owners.use_count() == 1);
}

TEST_CASE("visit_in calls the handler for the value's type, across joined lists") {
  const auto describe = [](const box& b) {
    return visit_in(first_types() + second_types(), b,
                    overloaded{
                        [](const word& w) { return w.text; },
                        [](const counted&) { return std::string("counted"); },
                        [](const number& n) { return std::to_string(n.value); },
                    });
  };
  CHECK(describe(word{"x"}) == "x");
  CHECK(describe(counted{}) == "counted");
  CHECK(describe(number{7}) == "7");
}

}  // namespace
