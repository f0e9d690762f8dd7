#include "api/health.hpp"

#include "api/edge.hpp"
#include "api/membership.hpp"

namespace coterie {

static_assert(static_cast<int>(health_severity::critical) == static_cast<int>(wire::severity::critical));

namespace detail {

struct health_contents {
  wire::conditions conditions{};
  std::vector<wire::member_info> members{};
};

errand<health_status> read_health() {
  auto read = [all = health_contents()](result<wire::response> r) mutable -> next_step<health_status> {
    if (const auto* status = r ? get_if<wire::status_info>(&*r) : nullptr) {
      all.conditions = status->conditions;
      return wire::request(wire::get_members{.places = false});
    }
    auto list = answer_as<wire::member_list>(std::move(r));
    if (!list) return tl::unexpected(std::move(list.error()));
    all.members = std::move(list->members);
    return result<health_status>(maker::wrap<health_status>(std::move(all)));
  };
  return {wire::get_status{}, std::move(read)};
}

}  // namespace detail

std::string health_condition::code() const { return detail::maker::contents_of<wire::condition>(*this).code; }
health_severity health_condition::severity() const {
  return static_cast<health_severity>(detail::maker::contents_of<wire::condition>(*this).level);
}
std::string health_condition::subject_type() const {
  return detail::maker::contents_of<wire::condition>(*this).subject_type;
}
std::vector<std::string> health_condition::subjects() const {
  return detail::maker::contents_of<wire::condition>(*this).subjects;
}
std::uint64_t health_condition::count() const { return detail::maker::contents_of<wire::condition>(*this).count; }
std::string health_condition::summary() const { return detail::maker::contents_of<wire::condition>(*this).summary; }
std::string health_condition::remedy() const { return detail::maker::contents_of<wire::condition>(*this).remedy; }

std::string broken_link::to() const { return detail::maker::contents_of<wire::broken_link>(*this).to; }
bool broken_link::tcp() const { return detail::maker::contents_of<wire::broken_link>(*this).tcp; }
bool broken_link::udp() const { return detail::maker::contents_of<wire::broken_link>(*this).udp; }
bool broken_link::one_way() const { return detail::maker::contents_of<wire::broken_link>(*this).one_way; }
std::string broken_link::text() const { return detail::maker::contents_of<wire::broken_link>(*this).text; }

member member_health::member() const {
  return detail::member_from(detail::maker::contents_of<wire::member_info>(*this));
}
std::uint64_t member_health::log_index() const { return detail::maker::contents_of<wire::member_info>(*this).log; }
std::optional<std::uint64_t> member_health::lag() const {
  return detail::maker::contents_of<wire::member_info>(*this).lag;
}
std::vector<broken_link> member_health::broken_links() const {
  return detail::maker::wrap_each<broken_link>(detail::maker::contents_of<wire::member_info>(*this).broken_links);
}
std::vector<std::string> member_health::conditions() const {
  return detail::maker::contents_of<wire::member_info>(*this).conditions;
}

std::vector<health_condition> health_status::conditions() const {
  return detail::maker::wrap_each<health_condition>(
      detail::maker::contents_of<detail::health_contents>(*this).conditions);
}
std::vector<member_health> health_status::members() const {
  return detail::maker::wrap_each<member_health>(detail::maker::contents_of<detail::health_contents>(*this).members);
}

}  // namespace coterie
