#include "gateway/page.hpp"

#include <fmt/format.h>

#include "render/cluster.hpp"
#include "secure/tokens.hpp"

namespace coterie::gateway {

void serve_page(exchange& x) {
  constexpr std::string_view opens = "<script>";
  const auto first = render::page.find(opens) + opens.size();
  const auto script = render::page.substr(first, render::page.rfind("</script>") - first);
  x.reply(
      "text/html; charset=utf-8", render::page,
      fmt::format("Content-Security-Policy: default-src 'none'; style-src 'unsafe-inline'; script-src '{}'; "
                  "connect-src 'self'; img-src data:; base-uri 'none'; form-action 'none'; frame-ancestors 'none'\r\n"
                  "Referrer-Policy: no-referrer\r\n",
                  secure::hash_of_script(script)));
}

}  // namespace coterie::gateway
