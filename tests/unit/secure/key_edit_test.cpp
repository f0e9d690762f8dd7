// How the command changes key files that people wrote.
#include "secure/key_edit.hpp"

#include <string>

#include "secure/keyring.hpp"
#include "support/catch.hpp"

using namespace coterie;
using namespace coterie::secure;

namespace {

const std::string one = "00112233445566778899aabbccddeeff00112233445566778899aabbccddeeff";
const std::string one_in_base64 = "ABEiM0RVZneImaq7zN3u/wARIjNEVWZ3iJmqu8zd7v8=";
const std::string two = "ffeeddccbbaa99887766554433221100ffeeddccbbaa99887766554433221100";
const std::string three(64, '3');

std::string name_of(const std::string& key) { return read_key_line(key)->id.str(); }
std::string text_of(const result<secret_text>& r) {
  return r ? std::string(r->view()) : "refused: " + r.error().message;
}

}  // namespace

TEST_CASE("new keys come behind the others, a line each") {
  const auto added = [](const std::string& text, const std::string& more) { return text_of(with_keys(text, more)); };
  CHECK(added(one + "\n", two + "\n") == one + "\n" + two + "\n");
  CHECK(added("# ours\n\n" + one + "  # since May\n\n# the end\n", "# new\n" + two + " # June\n") ==
        "# ours\n\n" + one + "  # since May\n\n# the end\n" + two + "\n");
  CHECK(added(one, two + "\n" + three) == one + "\n" + two + "\n" + three + "\n");  // without an end of the last line
  CHECK(added("# ours\r\n" + one + "\r\n", two + "\n") == "# ours\r\n" + one + "\r\n" + two + "\r\n");
  CHECK(added("# ours\r\n" + one, two + "\n") == "# ours\r\n" + one + "\r\n" + two + "\r\n");
}

TEST_CASE("a key that is there stays as it is, however it is written") {
  for (const auto& text : {one + "\n" + two, "\xef\xbb\xbf" + one_in_base64 + "\r\n" + two + "\r\n"}) {
    CHECK(text_of(with_keys(text, one + "\n")) == text);
    CHECK(text_of(with_keys(text, one_in_base64 + "\n" + two)) == text);
    CHECK(text_of(with_first(text, name_of(one))) == text);
    CHECK(text_of(without(text, name_of(three))) == text);
  }
  CHECK(text_of(with_keys(one + "\n", two + "\n" + two + "\n")) == one + "\n" + two + "\n");
}

TEST_CASE("the key to encrypt with takes the place of the first") {
  const auto first = [](const std::string& text) { return text_of(with_first(text, name_of(two))); };
  CHECK(first("# ours\n" + one + "\n# new\n" + two + " # June\n# end\n") ==
        "# ours\n" + two + " # June\n" + one + "\n# new\n# end\n");
  CHECK(first(one + "\n" + two) == two + "\n" + one + "\n");
  CHECK(first("\xef\xbb\xbf" + one + "\r\n" + two) == "\xef\xbb\xbf" + two + "\r\n" + one + "\r\n");
  CHECK(first(one + "\n") == "refused: the file has no key " + name_of(two));
}

TEST_CASE("a key goes wherever it is written, but not the one in use") {
  const auto rest = [](const std::string& text) { return text_of(without(text, name_of(one))); };
  CHECK(rest("# ours\r\n" + two + "\r\n" + one + " # old\r\n\r\n" + one_in_base64) == "# ours\r\n" + two + "\r\n\r\n");
  CHECK(rest(two + "\n" + one) == two + "\n");
  CHECK(rest("# ours\n" + one + "\n" + two + "\n") ==
        "refused: the node still encrypts with the key " + name_of(one) + ": switch to another key first");
  CHECK(rest(one) == "refused: the node still encrypts with the key " + name_of(one) + ": switch to another key first");
}
