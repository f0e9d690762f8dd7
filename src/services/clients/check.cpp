// Validates the arguments of the commands in clients/types.hpp.
#include <fmt/format.h>

#include "base/limit_kind.hpp"
#include "machine/check.hpp"
#include "services/clients/types.hpp"
#include "services/journals/types.hpp"

namespace coterie::machine {
namespace {

result<void> check_instance(const instance_id& id) {
  if (id.application.find('/') != std::string::npos)
    return fail(errc::bad_name, "the application name must not contain '/'");
  if (const auto r = check_name("application", id.application); !r) return r;
  return check_name("instance", id.name);
}

result<void> check_cursor(std::string_view journal, std::string_view consumer) {
  if (const auto r = check_journal(journal); !r) return r;
  return consumer.empty() ? result<void>() : check_journal(consumer, "consumer");
}

struct client_checker {
  const limits& max;

  result<void> operator()(const open_client& c) const {
    if (c.ttl < max.client_ttl_min || c.ttl > max.client_ttl_max)
      return fail(errc::bad_argument,
                  fmt::format("a client session's TTL must be between {} and {} ms, not {}", max.client_ttl_min.count(),
                              max.client_ttl_max.count(), c.ttl.count()));
    if (c.job_concurrency == 0 || c.job_concurrency > max.places)
      return fail(errc::bad_argument,
                  fmt::format("a client's job concurrency must be 1 to {}, not {}", max.places, c.job_concurrency));
    if (!c.endpoint.empty() && !check_name("address", c.endpoint))
      return fail(errc::bad_argument, "an instance's address must be printable UTF-8 of at most 255 bytes");
    if (const auto r = check_tags("the instance has", c.tags, max); !r) return r;
    return check_instance(c.instance);
  }
  result<void> operator()(const close_client&) const { return {}; }
  result<void> operator()(const update_client&) const { return {}; }
  result<void> operator()(const revoke_client&) const { return {}; }
  result<void> operator()(const passivate_instance& c) const { return check_instance(c.instance); }
  result<void> operator()(const prune_instances& c) const {
    if (c.unused_for < milliseconds(0)) return fail(errc::bad_argument, "the time without use must not be negative");
    return c.application.empty() ? result<void>() : check_name("application", c.application);
  }
  result<void> operator()(const use_cursor& c) const { return check_cursor(c.journal, c.consumer); }
  result<void> operator()(const edit_cursor& c) const {
    if (const auto r = check_instance(c.instance); !r) return r;
    return check_cursor(c.journal, c.consumer);
  }
};

}  // namespace

result<void> check(client_commands all, const command_body& c, const limits& max) {
  return visit_in(all, c, client_checker{max});
}

}  // namespace coterie::machine
