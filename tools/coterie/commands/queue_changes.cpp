// Retries, removes, cancels and purges the entries of a queue, by ID or in bulk.
#include <algorithm>

#include <unistd.h>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "commands/queue_entries.hpp"
#include "shell/text.hpp"

namespace coterie::command {

namespace {

/// Applies an action to a selection, and records what became of the entries.
class entry_changer {
 public:
  /// `verb` is the action's past participle, e.g. "retried".
  entry_changer(const common& c, const std::string& name, machine::entry_action action,
                const entry_selection& selection, const char* verb)
      : common_(c), node_(c.connect()), name_(name), action_(action), selection_(selection), verb_(verb) {
    existing_queue(c, node_, name);
  }

  int print_dry_run() {
    auto filter = selection_.filter;
    filter.states &= states_for(action_);
    each_entry_page(common_, node_, name_, {filter}, [this](const auto& page) { count_ += page.size(); });
    if (common_.as_json)
      print(json{{"queue", name_}, {"matching", count_}});
    else
      print_text(fmt::format("{} {} would be {}\n", count_, count_ == 1 ? "entry" : "entries", verb_));
    return ok;
  }

  int order() {
    const bool retries = action_ == machine::entry_action::retry;
    prints_ids_ = common_.as_json;
    run([&] {
      for (const auto id : selection_.ids) {
        if (selection_.release_keys)
          remove_with_key(id);
        else if (retries)
          change_one(id);
        else
          remove_one(id);
      }
      if (selection_.ids.empty()) change(selection_.filter);
    });
    if (selection_.ids.empty()) std::ranges::sort(done_);  // a removal begins with the newest entry
    common_.as_json ? print(json{{"queue", name_}, {verb_, done_}}) : print_count(retries ? "ready again" : verb_);
    return check_ids(retries ? " among its dead letters and delayed entries"
                             : " among its waiting entries and dead letters");
  }

  int discard() {
    auto filter = selection_.filter;
    if (selection_.ids.empty() && !selection_.confirmed) filter.range = confirm();
    run([&] {
      for (const auto id : selection_.ids) change_one(id);
      if (selection_.ids.empty()) change(filter);
    });
    common_.as_json ? print(json{{"queue", name_}, {verb_, count_}}) : print_count(verb_);
    return check_ids(" that can still be cancelled");
  }

 private:
  /// Asks the user, and returns the range of the entries that existed before the question.
  wire::entry_range confirm() {
    const auto effect =
        fmt::format("all {}entries of {} would be {}", selection_.is_filtered ? "matching " : "", name_, verb_);
    if (::isatty(STDIN_FILENO) != 1 || ::isatty(STDERR_FILENO) != 1)
      throw command_error(wrong_usage, effect + ": add --yes to confirm, or --dry-run to count them");
    wire::entry_range existing{.before = 0};
    each_entry_page(common_, node_, name_, {.max = 1, .newest_first = true},
                    [&](const auto& page) { existing.before = page.front().entry.id + 1; });
    complain(effect + ", and this cannot be undone. Type the name of the queue to confirm:");
    if (line_source(STDIN_FILENO).next() != name_)
      throw command_error(failed, "that is not the name of the queue: nothing was changed");
    return existing;
  }

  void run(const std::function<void()>& changes) const {
    try {
      changes();
    } catch (const command_error& e) {
      if (count_ == 0) throw;
      throw partly_done(e, fmt::format("it {} {} of the entries", verb_, count_));
    }
  }

  /// Takes one commit per page. Returns true if any entry has changed.
  bool change(wire::entry_filter filter) {
    const auto before = count_;
    while (!filter.range.empty()) {
      const auto page =
          node_.ask(wire::change_entries{name_, action_, filter, selection_.release_keys}, common_.patience());
      count_ += page.ids.size();
      if (prints_ids_) done_.insert(done_.end(), page.ids.begin(), page.ids.end());
      filter.range = page.rest;
    }
    return count_ != before;
  }

  void change_one(std::uint64_t id) {
    if (!change({wire::entry_range::of(id)})) missing_.push_back(id);
  }

  void remove_with_key(std::uint64_t id) {
    using enum machine::entry_state;
    constexpr machine::entry_states removable = bit_of(ready) | bit_of(blocked) | bit_of(delayed) | bit_of(dead);
    if (change({wire::entry_range::of(id), removable})) return;
    const auto s = find_entry(common_, node_, name_, id);
    (s && !is_final(s->state) ? active_ : missing_).push_back(id);
  }

  void remove_one(std::uint64_t id) {
    try {
      if (!node_.ask(wire::order_entry{name_, id, machine::entry_order::remove}, common_.patience()).is)
        return missing_.push_back(id);
      ++count_;
      if (prints_ids_) done_.push_back(id);
    } catch (const command_error& e) {
      if (e.code() != errc::held) throw;
      active_.push_back(id);
    }
  }

  void print_count(const char* state) const {
    print_text(fmt::format("{} {} {}\n", count_, count_ == 1 ? "entry is" : "entries are", state));
  }

  /// Throws if an entry that the user has named was not changed.
  int check_ids(const char* qualifier) const {
    if (selection_.ids.empty()) return ok;
    if (!missing_.empty())
      throw command_error(failed,
                          fmt::format("{0} has no entry {1}{2}: see coterie queue entries {0}", name_,
                                      fmt::join(missing_, ", "), qualifier),
                          errc::not_found);
    if (!active_.empty())
      throw command_error(
          held, fmt::format("a worker is processing entry {}: wait until it completes, or use coterie queue cancel",
                            fmt::join(active_, ", ")));
    return ok;
  }

  const common& common_;
  client node_;
  const std::string& name_;
  const machine::entry_action action_;
  const entry_selection& selection_;
  const char* const verb_;
  bool prints_ids_ = false;
  std::uint64_t count_ = 0;
  std::vector<std::uint64_t> done_, missing_, active_;
};

}  // namespace

int queue_order(const common& c, const std::string& name, machine::entry_order what, const entry_selection& s) {
  const bool retries = what == machine::entry_order::retry;
  entry_changer changer(c, name, retries ? machine::entry_action::retry : machine::entry_action::purge, s,
                        retries ? "retried" : "removed");
  return s.dry_run ? changer.print_dry_run() : changer.order();
}

int queue_discard(const common& c, const std::string& name, machine::entry_action what, const entry_selection& s) {
  entry_changer changer(c, name, what, s, what == machine::entry_action::cancel ? "cancelled" : "purged");
  return s.dry_run ? changer.print_dry_run() : changer.discard();
}

int queue_release_key(const common& c, const std::string& name, const std::string& key) {
  auto node = c.connect();
  existing_queue(c, node, name);
  if (!node.ask(wire::release_queue_key{name, key}, c.patience()).is)
    throw command_error(failed, fmt::format("{} has no idempotency key '{}': it is already free to use", name, key),
                        errc::not_found);
  if (c.as_json)
    print(json{{"queue", name}, {"key", key}, {"released", true}});
  else
    print_text(fmt::format("the idempotency key '{}' is released\n", visible(key)));
  return ok;
}

}  // namespace coterie::command
