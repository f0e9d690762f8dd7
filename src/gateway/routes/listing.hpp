// A page of a list in the order of names, with only those that the caller's token reaches.
#pragma once

#include <string>
#include <utility>

#include "gateway/exchange.hpp"

namespace coterie::gateway {

/// `items_of` returns the vector in the response, `name_of` and `json_of` take one of its items. Pages that have
/// nothing for the caller are passed over: `next` would tell a name that it may not know.
template <class Request, class Items, class Name, class Json>
void reply_page(exchange& x, Request r, Items items_of, Name name_of, Json json_of) {
  x.ask(r, [=, &x](const wire::response_to<Request>& l) mutable {
    auto items = json::array();
    std::string last;
    for (const auto& one : std::invoke(items_of, l)) {
      r.part.after = std::invoke(name_of, one);
      if (!reaches(x.who, r.part.after)) continue;
      items.push_back(json_of(one));
      last = r.part.after;
    }
    if (l.more && items.empty()) return reply_page(x, std::move(r), items_of, name_of, json_of);
    x.reply(page_of(std::move(items), l.more ? json(last) : json(), l.as_of));
  });
}

}  // namespace coterie::gateway
