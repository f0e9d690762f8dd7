// The trace context that an entry carries for the one that was received.
#include "base/traceparent.hpp"

#include "catch.hpp"

using namespace coterie;

TEST_CASE("a longer traceparent of a later version is forwarded as version 00") {
  const std::string ids = "-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-";
  CHECK(traceparent_to_forward("00" + ids + "03") == "00" + ids + "03");
  CHECK(traceparent_to_forward("01" + ids + "03") == "01" + ids + "03");
  CHECK(traceparent_to_forward("01" + ids + "0b-more") == "00" + ids + "01");
  CHECK(traceparent_to_forward("cc" + ids + "fe-more-fields") == "00" + ids + "00");
  for (const auto& invalid : {std::string(), "00" + ids + "01-more", "01" + ids + "01more", "ff" + ids + "01-more",
                              "01" + ids + "0", "01" + ids + "01-more,01" + ids + "01"})
    CHECK(traceparent_to_forward(invalid).empty());
}

TEST_CASE("a long tracestate loses whole list members") {
  const auto longest = "a=1,b=" + std::string(max_tracestate_size - 6, 'x');
  CHECK(tracestate_to_forward(longest) == longest);
  CHECK(tracestate_to_forward(longest + ",c=3") == longest);
  CHECK(tracestate_to_forward(longest + "x") == "a=1");
  CHECK(tracestate_to_forward("a=" + std::string(max_tracestate_size, 'x')).empty());
  CHECK(tracestate_to_forward("a=1\n").empty());
}
