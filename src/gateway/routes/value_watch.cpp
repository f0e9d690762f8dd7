#include "gateway/routes/value_watch.hpp"

#include <utility>

#include "render/items.hpp"
#include "services/kv/protocol.hpp"

namespace coterie::gateway {

namespace {

class value_watch final : public activity {
 public:
  value_watch(exchange& of, std::string key, bool is_prefix)
      : activity(of), key_(std::move(key)), is_prefix_(is_prefix) {
    if (!slot_)
      throw x.all.overloaded_by(
          "this token has reached its quota of key-value watches on this node: close unused watches");
    if (!x.query.has("after")) {
      list();
      return;
    }
    if (x.query.text("after") != "now") after_ = x.query.number("after");
    watch();
  }
  ~value_watch() override {
    if (view_ != 0) x.all.tell(wire::close_pages{view_});
  }

 private:
  static constexpr std::uint32_t keys_at_once = 1'000;
  static constexpr duration retry_pause = 100ms;  // while all views are in use

  // The node has few views, and most lists need none.
  void list() {
    after_.reset();
    x.ask(wire::get_kv{key_, is_prefix_, false, {}, {"", keys_at_once}}, [this](const wire::kv_list& l) {
      x.say({{"type", "reset"}});
      l.more ? list_from({}) : on_values(l);
    });
  }

  void list_from(std::string last) {
    if (!view_slot_) view_slot_ = take_view_slot(x);
    if (!view_slot_) return retry_.set_in(retry_pause);
    is_paging_ = true;
    x.ask_any(wire::page_kv{key_, view_, {std::move(last), keys_at_once}}, [this](const wire::response& r, bool) {
      is_paging_ = false;
      const auto* page = get_if<wire::kv_list>(&r);
      const bool is_first = view_ == 0;
      view_ = page != nullptr && page->more ? page->view : 0;
      if (view_ == 0) view_slot_.reset();
      if (!x.has_client()) return x.finish();
      if (page != nullptr) return on_values(*page);
      const auto& why = get<failure>(r);
      if (why.code == errc::retention_gap) return list();
      if (is_first && why.code == errc::limit) return retry_.set_in(retry_pause);
      x.fail(why);
    });
  }

  // A page that is under way may bring a view, which has to be closed.
  void on_gone(bool) override {
    if (!is_paging_) x.finish();
  }

  void on_values(const wire::kv_list& l) {
    for (const auto& v : l.values) {
      json line{{"type", "value"}, {"key", v.key}, {"revision", v.revision}};
      render::put_bytes(line, "value", v.value);
      x.say(line);
    }
    if (l.more) return when_taken([this, last = l.values.back().key] { list_from(last); });
    after_ = l.revision;
    x.say({{"type", "listed"}, {"after", l.revision}});
    when_taken([this] { watch(); });
  }

  void watch() {
    call_ = x.follow(wire::watch_kv{key_, is_prefix_, after_}, [this](const wire::response& r, bool) {
      if (const auto* change = get_if<wire::kv_out>(&r)) return on_change(*change);
      if (const auto* begun = get_if<wire::kv_list>(&r)) {
        after_ = begun->revision;
        if (!x.is_streaming()) beat();
        return;
      }
      const auto& why = get<failure>(r);
      x.release_response();
      is_in_revision_ = false;
      why.code == errc::retention_gap ? when_taken([this] { list(); }) : x.fail(why);
    });
  }

  void on_change(const wire::kv_out& c) {
    // The node keeps recent changes once for all watchers, so a large one can wait there.
    if (c.value && !is_in_revision_ && !x.has_room_for(c.value->size())) {
      x.cancel(call_);
      after_ = c.revision - 1;
      return x.reserve_response(c.value->size(), [this] { watch(); });
    }
    x.release_response();
    is_in_revision_ = c.more;
    if (!c.more) after_ = c.revision;
    const auto* type = c.value ? "put" : "removed";
    x.say_shared({{type, c.key, c.value ? *c.value : std::string_view()}, {c.revision, c.ended, c.more}}, [&] {
      json line{{"type", type}, {"key", c.key}, {"revision", c.revision}};
      if (c.value) render::put_bytes(line, "value", *c.value);
      if (c.ended) line["ended"] = true;
      if (!c.more) line["after"] = c.revision;
      return line;
    });
    if (c.more || !x.is_slow()) return;
    x.cancel(call_);
    when_taken([this] { watch(); });
  }

  void when_taken(std::function<void()> f) {
    if (x.is_slow())
      next_ = std::move(f);
    else
      f();
  }
  void on_drained() override {
    if (const auto f = std::exchange(next_, nullptr)) f();
  }
  void beat() override { after_ ? x.say({{"type", "beat"}, {"after", *after_}}) : activity::beat(); }

  const std::string key_;
  const bool is_prefix_;
  std::optional<std::uint64_t> after_;  // the client has all changes up to there; nothing while it is listed
  std::uint64_t view_ = 0;
  quotas::slot slot_ = x.take_slot(shared_table::watches), view_slot_;
  alarm retry_{x.all, x.guarded([this] { list_from({}); })};
  bool is_paging_ = false, is_in_revision_ = false;
  call_number call_ = 0;
  std::function<void()> next_;
};

}  // namespace

void watch_values(exchange& x, std::string key, bool is_prefix) { x.start<value_watch>(std::move(key), is_prefix); }

quotas::slot take_view_slot(exchange& x) {
  std::erase_if(x.all.views, [&](const auto& v) { return v.second.expiry <= x.all.now(); });
  return x.take_slot(shared_table::paged_lists);
}

}  // namespace coterie::gateway
