#include "machine/check.hpp"

#include <algorithm>

#include <fmt/format.h>

#include "base/limit_kind.hpp"
#include "base/utf8.hpp"
#include "machine/types.hpp"

namespace coterie::machine {
namespace {

struct kernel_checker {
  const limits& max;

  result<void> operator()(const add_member& c) const {
    if (!c.id) return fail(errc::bad_argument, "internal error: the node id is zero; report this as a bug in coterie");
    if (c.at.host.size() > 255)
      return fail(errc::bad_argument, "the host name in the node's address is longer than 255 bytes");
    return c.name.empty() ? result<void>{} : check_name("node", c.name);
  }
  result<void> operator()(const remove_member&) const { return {}; }
  result<void> operator()(const change_view& c) const {
    if (c.failed.size() + c.back.size() > max.members)
      return fail(
          errc::bad_argument,
          fmt::format("internal error: a membership update lists more than {} members; report this as a bug in coterie",
                      max.members));
    return {};
  }
  result<void> operator()(const set_read_lease& c) const {
    if (c.lease != milliseconds(0) && (c.lease < max.read_lease_min || c.lease > max.read_lease_max))
      return fail(errc::bad_argument, fmt::format("a read lease must be between {} and {} ms, or 0 to disable it",
                                                  max.read_lease_min.count(), max.read_lease_max.count()));
    return {};
  }
  result<void> operator()(const set_lead_zone& c) const {
    return c.zone.empty() ? result<void>{} : check_name("zone", c.zone);
  }
  result<void> operator()(const raise_level& c) const {
    if (c.level < first_level)
      return fail(errc::bad_argument,
                  "internal error: the requested feature level does not exist; report this as a bug in coterie");
    return {};
  }
  result<void> operator()(const set_time&) const { return {}; }
  result<void> operator()(const open_session& c) const {
    if (!c.node)
      return fail(errc::bad_argument, "internal error: the node id is zero; report this as a bug in coterie");
    if (c.ttl < max.session_ttl_min || c.ttl > max.session_ttl_max)
      return fail(errc::bad_argument, fmt::format("the session TTL must be between {} and {} ms",
                                                  max.session_ttl_min.count(), max.session_ttl_max.count()));
    return {};
  }
  result<void> operator()(const expire_session&) const { return {}; }
  result<void> operator()(const close_session&) const { return {}; }
  result<void> operator()(const set_activity&) const { return {}; }
};

}  // namespace

result<void> check_name(std::string_view what, std::string_view name) {
  if (name.empty())
    return fail(errc::bad_name, fmt::format("the {} name is empty: give a name of 1 to 255 bytes", what));
  if (name.size() > 255)
    return fail(errc::bad_name,
                fmt::format("the {} name has {} bytes: give a name of 1 to 255 bytes", what, name.size()));
  for (std::size_t at = 0; at < name.size();) {
    const auto start = at;
    const auto point = next_point(name, at);
    if (!point || *point < 0x20 || (*point >= 0x7f && *point < 0xa0))
      return fail(errc::bad_name, fmt::format("the {} name is not printable UTF-8 at byte {}", what, start), start);
  }
  return {};
}

result<void> check_identifier(std::string_view name, std::string_view what, bool allows_hyphens) {
  if (name.empty() || name.size() > 255)
    return fail(errc::bad_name,
                fmt::format("the {} name has {} characters: give a name of 1 to 255 characters", what, name.size()));
  const auto bad = std::find_if_not(name.begin(), name.end(), [allows_hyphens](char c) {
    return (c >= 'a' && c <= 'z') || (c >= '0' && c <= '9') || c == '_' || c == '.' || (allows_hyphens && c == '-');
  });
  if (bad == name.end()) return {};
  const auto at = static_cast<std::size_t>(bad - name.begin());
  return fail(errc::bad_name,
              fmt::format("the {} name has a forbidden character at byte {}: use a-z, 0-9, {}_ and .", what, at,
                          allows_hyphens ? "-, " : ""),
              at);
}

result<void> check_points(std::string_view what, std::string_view text, std::size_t most) {
  if (text.size() > most * 4)
    return fail_too_large(fmt::format("the {} is longer than {} characters: shorten it", what, most));
  const auto points = points_of(text);
  if (!points)
    return fail(errc::bad_argument,
                fmt::format("the {} is not UTF-8: convert it to UTF-8, or encode binary data as text", what));
  if (*points > most)
    return fail_too_large(fmt::format("the {} has {} characters, at most {} are allowed", what, *points, most));
  return {};
}

result<void> check_tags(std::string_view whose, const std::map<std::string, std::string>& tags, const limits& max) {
  std::size_t total = 0;
  for (const auto& [key, value] : tags) {
    if (const auto r = check_name("tag", key); !r) return r;
    if (!value.empty())
      if (const auto r = check_name("tag's value", value); !r) return r;
    total += key.size() + value.size();
  }
  if (tags.size() > max.tags_per_job || total > max.tag_bytes)
    return fail_too_large(fmt::format("{} {} tags totalling {} bytes, at most {} tags and {} bytes are allowed", whose,
                                      tags.size(), total, max.tags_per_job, max.tag_bytes));
  return {};
}

result<void> resent_without_key() {
  return fail(errc::bad_argument, "a resent write needs an idempotency key for every entry: send the original keys");
}

std::string cut_text(const std::string& s, std::size_t size) {
  if (s.size() <= size) return s;
  while (size > 0 && (static_cast<unsigned char>(s[size]) & 0xc0) == 0x80) --size;
  return s.substr(0, size);
}

result<void> check(kernel_commands all, const command_body& c, const limits& max) {
  return visit_in(all, c, kernel_checker{max});
}

}  // namespace coterie::machine
