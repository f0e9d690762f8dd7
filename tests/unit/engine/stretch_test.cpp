// Stretches each field of a valid request of each type, and submits it unencoded, as an embedding application does.
// Whether or not the request is accepted, everything that the nodes write must be readable, and other writes go on.
#include <cstdlib>
#include <string>
#include <variant>
#include <vector>

#include "catch.hpp"
#include "services/kv/protocol.hpp"
#include "unit/engine/valid_requests.hpp"
#include "unit/wire/stretch.hpp"
#include "wire/parts.hpp"

namespace {

using namespace coterie;
using namespace coterie::test;

/// A formed, healthy cluster without encryption refuses every request of these types.
using never_valid =
    type_list<wire::init_without, wire::discard_record, wire::remove_node, wire::change_keys, wire::resume_cluster>;

struct request_type {
  std::string_view name;
  bool has_fields, can_be_valid;
  wire::request (*make)(valid_requests&, const fields::stretch&, fields::stretched&);
};

template <class Request>
wire::request make_stretched(valid_requests& valid, const fields::stretch& how, fields::stretched& out) {
  auto request = valid.make<Request>();
  out = fields::stretcher::apply(request, how);
  return valid.addressed(std::move(request));
}

template <class... T>
std::vector<request_type> types_of(type_list<T...>) {
  return {{wire::type_name<T>(), !std::is_empty_v<T>, !listed_in<T, never_valid>, make_stretched<T>}...};
}

std::optional<std::uint64_t> number_in(const char* variable) {
  const char* text = std::getenv(variable);
  return text != nullptr ? std::optional(std::stoull(text)) : std::nullopt;
}

/// Returns the encoded size.
std::size_t require_readable(const wire::response& r) {
  const auto frame = wire::encode(1, r, true);
  const auto decoded = wire::decode_response(byte_view(frame).subspan(wire::header_size));
  if (!decoded) FAIL("a response of " << frame.size() << " bytes does not decode: " << decoded.error().message);
  return frame.size();
}

class stretch_world : active_nodes {
 public:
  stretch_world(const request_type& type, std::uint64_t seed, std::size_t count = 3)
      : active_nodes(count, short_log()), type_(type), random_(hash64(as_bytes(type.name), seed)) {}

  void stretch_each_field() {
    const auto valid = submit({.field = SIZE_MAX});
    if (type_.can_be_valid && !valid.error.empty())
      FAIL("add a valid request of this type to valid_requests.hpp: " << valid.error);
    const auto only = number_in("COTERIE_STRETCH_FIELD");
    for (auto field = only.value_or(0); stretch_field(field) && !only;) ++field;
    require_recoverable();
  }

 private:
  struct attempt {
    fields::stretched field;
    std::string error;
    bool writes = false;
  };

  /// A node that joins gets a snapshot.
  static engine::options short_log() {
    engine::options o;
    o.compact_after_entries = 16;
    o.keep_entries = 4;
    return o;
  }

  /// Returns false if there is no such field. A length grows until the request is refused. Only writes get the longest
  /// ones.
  bool stretch_field(std::size_t field) {
    for (fields::stretch how{field, 0, static_cast<char>('a' + random_.below(26))};; ++how.step) {
      const auto done = submit(how);
      if (done.field.what.empty()) return false;
      if (done.field.length > 256 && done.error.empty()) {
        if (!done.writes) return true;
        const auto before = std::exchange(listed_bytes_, read_lists());
        if (listed_bytes_ > before) overfill_page(how, listed_bytes_ - before);
      }
      if (done.field.is_last_step || (done.field.length > 255 && !done.error.empty())) return true;
    }
  }

  /// If a page of 200 such objects would exceed a frame, it creates and lists enough of them, once for each type.
  void overfill_page(const fields::stretch& how, std::size_t object_bytes) {
    const auto count = wire::max_frame_body(wire::frame_kind::response) * 11 / 10 / object_bytes + 1;
    if (count > 200 || std::exchange(has_overfilled_, true)) return;
    INFO("field " << how.field << " is stretched in " << count << " requests");
    stretch_world alone(type_, random_.next(), 1);
    for (std::size_t i = 0; i < count; ++i) alone.submit(how);
    alone.read_lists();
  }

  attempt submit(const fields::stretch& how) {
    const auto at = random_.below(size());
    const auto object = "n" + std::to_string(++objects_);
    valid_requests valid(*this, at, object);
    attempt out;
    // The request shares its turn, and perhaps a log entry or a command, with two valid writes.
    std::vector<wire::request> requests;
    requests.emplace_back(valid.make<wire::add_entries>());
    requests.push_back(type_.make(valid, how, out.field));
    out.writes = traits_of(requests.back()).writes();
    requests.emplace_back(valid.make<wire::append_journal>());
    INFO("field " << how.field << " is " << out.field.what << ", at "
                  << (at == leader() ? "the leader" : "a follower"));
    const auto ids = calls(at, std::move(requests));
    const auto has_answer = [&](engine::call_id id) { return !answers(id).list.empty(); };
    run_until([&] { return std::ranges::all_of(ids, has_answer); }, 2s);
    require_healthy();
    for (const auto id : {ids[0], ids[2]}) {
      REQUIRE(has_answer(id));
      expect<wire::appended>(answers(id).list.front());
    }
    out.error = has_answer(ids[1]) ? reason(answers(ids[1]).list.back()).substr(0, 200) : "there was no response";
    // An error may quote the request, and a request of this size cannot have come in a frame.
    if (out.field.length > wire::max_frame_body(wire::frame_kind::request) && has_answer(ids[1]) && !out.error.empty())
      take_answer(ids[1]);
    require_drained(at);
    while (checked_ < ids[2]) end_call(at, ++checked_);
    return out;
  }

  void end_call(std::size_t at, engine::call_id id) {
    if (!answers(id).over) cancel(at, id);
    for (const auto& response : answers(id).list) require_readable(response);
  }

  void require_healthy() {
    for (std::size_t i = 0; i < size(); ++i) {
      if (const auto& end = end_of(i)) FAIL("a node stopped: " << end->reason);
      REQUIRE(counted(i, "frame.undecodable") == 0);
      REQUIRE(counted(i, "datagram.undecodable") == 0);
    }
  }

  /// A node acknowledges a sequence number only when all commands up to it have left its outbox.
  void require_drained(std::size_t at) {
    const auto view = (*this)[at].look();
    REQUIRE(view.session);
    const auto after_a_write = [&] {
      expect<wire::kv_set>(ask(at, wire::set_kv{{"probe", "value"}}));
      return view.machine->session(view.session);
    };
    const auto last = after_a_write()->used.rbegin()->first;
    const bool has_drained = run_until([&] { return after_a_write()->acked >= last; }, 3s);
    REQUIRE(has_drained);
  }

  template <class Request>
  std::size_t read_pages(Request first) {
    std::size_t total = 0;
    for (wire::list_in_parts<Request> parts(std::move(first));;) {
      const auto id = call(0, parts.next());
      REQUIRE(run_until([&] { return answers(id).over; }));
      auto page = take_answer(id);
      total += require_readable(page);
      if (!parts.add(expect<wire::response_to<Request>>(std::move(page)))) return total;
    }
  }
  std::size_t read_keys() {
    std::size_t total = 0;
    for (wire::whole_kv_list list({"", true});;) {
      const auto id = std::visit([&](const auto& next) { return call(0, next); }, list.next());
      REQUIRE(run_until([&] { return answers(id).over; }));
      auto page = take_answer(id);
      total += require_readable(page);
      if (!list.add(expect<wire::kv_list>(std::move(page)))) return total;
    }
  }
  /// Returns the encoded size of all lists.
  std::size_t read_lists() {
    auto total = read_pages(wire::list_jobs{}) + read_pages(wire::list_locks{}) + read_keys();
    for (const auto& r : std::vector<wire::request>{wire::list_queues{}, wire::list_clients{}, wire::list_tokens{},
                                                    wire::list_caches{}, wire::get_members{}, wire::get_status{}})
      total += require_readable(ask(0, r).value());
    return total;
  }

  void require_recoverable() {
    read_lists();
    run(1100ms);  // The nodes save their state.
    const auto follower = (leader().value() + 1) % size();
    for (const auto& [key, value] : disk(follower).range(all_rows()).items)
      if (const auto record = wire::decode_record(key, value); !record)
        FAIL("the record " << to_hex(key) << " does not decode: " << record.error().message);
    disk(follower).flush();
    restart(follower);
    add("joiner");
    REQUIRE(run_until_active());
    REQUIRE(run_until([&] { return has_one_digest(); }, 2s));
    require_healthy();
  }
  static engine::read all_rows() { return {{}, disk::space::state, {}, {}, SIZE_MAX, SIZE_MAX}; }
  bool has_one_digest() const {
    const auto first = (*this)[0].look().machine->digest();
    for (std::size_t i = 1; i < size(); ++i)
      if ((*this)[i].look().machine->digest() != first) return false;
    return true;
  }

  const request_type& type_;
  rng random_;
  std::size_t objects_ = 0, listed_bytes_ = 0;
  engine::call_id checked_;
  bool has_overfilled_ = false;
};

}  // namespace

TEST_CASE("no stretched request makes a node write what cannot be read", "[stretch]") {
  const auto seed = number_in("COTERIE_STRETCH_SEED").value_or(1);
  CAPTURE(seed);
  for (const auto& type : types_of(engine::all_requests())) {
    if (!type.has_fields) continue;
    DYNAMIC_SECTION(type.name) { stretch_world(type, seed).stretch_each_field(); }
  }
}
