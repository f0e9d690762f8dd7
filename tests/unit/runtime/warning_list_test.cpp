// How the driver's warnings reach the engine and the log.
#include "runtime/warning_list.hpp"

#include "base/utf8.hpp"
#include "support/catch.hpp"

using coterie::runtime::warning_list;

TEST_CASE("warnings are reported only when they change, and each is logged once") {
  using texts = std::vector<std::string>;
  warning_list list;
  CHECK_FALSE(list.set(warning_list::source::cpu, {""}));
  CHECK(list.set(warning_list::source::cpu, {"a"}));
  CHECK_FALSE(list.set(warning_list::source::cpu, {"a"}));
  const auto more = list.set(warning_list::source::key_file, {"b"}).value();
  CHECK(more.all.texts == texts{"b", "a"});
  CHECK(more.added == texts{"b"});
  CHECK(list.set(warning_list::source::cpu, {}).value().all.texts == texts{"b"});
}

TEST_CASE("a long warning keeps its beginning and its remedy, and stays UTF-8") {
  std::string text = "the file /x";
  for (int i = 0; i < 300; ++i) text += "\u20ac";
  text += ": fix it";
  const auto change = warning_list().set(warning_list::source::key_file, {text}).value();
  const auto& sent = change.all.texts.at(0);
  CHECK(sent.size() <= coterie::engine::local_warnings::max_text_bytes);
  CHECK((sent.starts_with("the file /x") && sent.ends_with(": fix it")));
  for (std::size_t at = 0; at < sent.size();) REQUIRE(coterie::next_point(sent, at));
  CHECK(change.added.at(0) == text);
}
