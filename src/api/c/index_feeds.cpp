// The index feeds of coterie.h.
#include <array>
#include <stdexcept>

#include <fmt/format.h>

#include "api/c/handles.hpp"
#include "api/edge.hpp"
#include "coterie/index_feed.hpp"

struct coterie_index_feed {
  std::shared_ptr<coterie_node> node;
  coterie::index_feed is;
};

namespace coterie::c {
namespace {

static_assert(COTERIE_INDEX_CURRENT == static_cast<int>(index_state::current) &&
              COTERIE_INDEX_STOPPED == static_cast<int>(index_state::stopped));

/// Calls one of the index's callbacks, and turns its failure into the exception that a feed expects.
template <class F, class... Arguments>
void call_index(coterie_node* n, F f, Arguments... arguments) {
  const running_callback here(n);
  std::array<char, 1'001> why{};  // The last byte terminates a message that fills the documented size.
  if (const int code = f(arguments..., why.data()); code != 0)
    throw std::runtime_error(why[0] != '\0' ? why.data() : fmt::format("the callback returned {}", code));
}

index_functions functions_of(coterie_node* n, const coterie_index& index, void* user) {
  need(index.position != nullptr && index.add != nullptr && index.rebuild != nullptr, "one of the index's callbacks");
  index_functions all;
  all.position = [n, f = index.position, user] {
    std::uint64_t position = 0;
    call_index(n, f, user, &position);
    return position;
  };
  all.add = [n, f = index.add, user](std::span<const journal_entry> batch) {
    const auto entries = entries_of(batch);
    call_index(n, f, user, entries.data(), entries.size());
  };
  all.rebuild = [n, f = index.rebuild, user](const index_rebuild& r) {
    const coterie_stop stop{r.stop};
    call_index(n, f, user, r.position, &stop);
  };
  return all;
}

index_feed_options options_of(const coterie_index& index) {
  index_feed_options o;
  if (index.batch != 0) o.batch = index.batch;
  if (index.backoff != 0) o.first_pause = ms(index.backoff);
  if (index.max_backoff != 0) o.longest_pause = ms(index.max_backoff);
  return o;
}

index_feed& feed_of(coterie_index_feed* feed) {
  need(feed != nullptr, "the index feed");
  return feed->is;
}

}  // namespace
}  // namespace coterie::c

int coterie_index_feed_start(coterie_node* n, const char* journal, const coterie_index* index, void* user,
                             coterie_index_feed** to) {
  using namespace coterie;
  return c::guarded([&] {
    c::need(to != nullptr, "the output pointer for the index feed");
    *to = nullptr;
    c::need(index != nullptr, "the index");
    const auto source = c::node_of(n).open_journal(c::text_of(journal));
    *to = new coterie_index_feed{n->shared_from_this(),
                                 index_feed(source, c::functions_of(n, *index, user), c::options_of(*index))};
  });
}

void coterie_index_feed_free(coterie_index_feed* feed) { delete feed; }

int coterie_index_feed_rebuild(coterie_index_feed* feed) {
  return coterie::c::guarded([&] { coterie::c::feed_of(feed).rebuild(); });
}

int coterie_index_feed_wait_current(coterie_index_feed* feed, std::int64_t timeout) {
  using namespace coterie;
  return c::guarded([&] {
    if (!c::feed_of(feed).wait_current(ms(timeout)))
      runtime::raise({errc::timeout, fmt::format("the index was not current after {} ms", timeout)});
  });
}

int coterie_index_feed_progress(coterie_index_feed* feed, coterie_index_progress* to) {
  using namespace coterie;
  return c::guarded([&] {
    c::need(to != nullptr, "the output pointer for the progress");
    const auto now = c::feed_of(feed).progress();
    *to = {static_cast<int>(now.state), now.position, now.behind, now.failures, {}};
    c::copy_text(now.error, to->error);
  });
}
