// Requests and responses for caches, publish/subscribe and request/reply. They are plain data, declared as
// wire/operation.hpp describes.
#pragma once

#include <chrono>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "base/ids.hpp"
#include "services/locks/types.hpp"
#include "wire/peer_message.hpp"
#include "wire/reading.hpp"
#include "wire/request.hpp"

namespace coterie::wire {

/// A cache whose values travel tells what a key has now. The copy with the later time stays, then that of the larger
/// node id.
struct cache_copy {
  std::uint64_t time = 0;    ///< This is a hybrid time (local::copy_order). If a request has 0, the node chooses it.
  std::uint32_t schema = 0;  ///< version of how the value is written
  std::optional<std::string> value{};  ///< nullopt = none
};

struct invalidation_out {
  std::string cache;
  std::optional<std::string> key;
  std::string origin;
  bool remote = true;
  node_id node{};  ///< the same as origin
  std::optional<cache_copy> copy{};
  std::string mark{};  ///< as of invalidate_cache

  std::size_t payload_size() const { return (key ? key->size() : 0) + (copy && copy->value ? copy->value->size() : 0); }
};

/// Whether what a cache has may be old, and nobody here would know.
struct cache_verified {
  bool is = true;
};

/// All nodes rely on this bound when they wait for the leases of a departed node, so raising it needs a feature level.
inline constexpr milliseconds max_cache_lease{2'000};

/// Identifies a client cache's lease at one node, and the last invalidation that the client has received there.
struct cache_position {
  std::uint64_t lease = 0, position = 0;
};

/// An invalidated key or tag.
struct cache_change {
  std::string name;
  bool is_tag = false;
  std::optional<cache_copy> copy{};  ///< This is the key's new value, unless a later change may have overtaken it.

  std::size_t size() const { return 64 + name.size() + (copy && copy->value ? copy->value->size() : 0); }
};

struct cache_lease {
  cache_position at{};    ///< The lease is 0 if none was granted.
  milliseconds valid{0};  ///< It counts from the time at which the client sent the poll.
  bool reset = false;     ///< The client must clear its cache.
  std::vector<cache_change> changes{};
  std::string refusal{};  ///< In a list, this describes the limit that prevented a lease.
  std::string cache{};

  std::size_t payload_size() const {
    std::size_t n = cache.size();
    for (const auto& change : changes) n += change.size();
    return n;
  }
};

struct cache_lease_list {
  std::vector<cache_lease> leases{};  ///< They are in the order of the polls.
  bool keeps_others = false;          ///< The node has kept the group's other polls for the next request.

  std::size_t payload_size() const {
    std::size_t n = 0;
    for (const auto& lease : leases) n += item_overhead + lease.payload_size();
    return n;
  }
};

struct cache_info {
  std::string name;
  std::uint64_t invalidations_in = 0, invalidations_out = 0, gaps_repaired = 0;
  bool unverified = false;
};

struct cache_list {
  std::vector<cache_info> caches;

  static constexpr std::size_t payload_size() { return 0; }
};

struct message_out {
  std::string channel, body, sender;
  std::uint64_t boot = 0, seq = 0;
  std::string client_id{}, instance{};

  std::size_t payload_size() const { return body.size(); }
};

/// The subscriber may have missed messages while this node was cut off. The peers send to the node again by now.
struct message_gap {};

/// What came of a question to one node.
enum class answer_kind : std::uint8_t {
  answered,
  failed,    ///< the function did
  nobody,    ///< there is no function for the channel
  late,      ///< not in time
  gone,      ///< the node is
  outdated,  ///< No node sends this. It keeps the numbers of the others.
  busy,      ///< it has too many already
};

struct node_answer {
  std::string node;
  answer_kind what{};
  std::string body;        ///< or why there is none
  bool sent = false;       ///< the question was: without an answer the function may have been called all the same
  std::string instance{};  ///< It is empty if the result applies to the node or to its anonymous handler.

  std::size_t payload_size() const { return body.size(); }
};

struct question_out {
  std::uint64_t question = 0;
  std::string channel, body, sender;
  milliseconds patience{0};  ///< so long the asking node waits
  std::string instance{};

  std::size_t payload_size() const { return body.size(); }
};

using message_responses = type_list<invalidation_out, cache_verified, cache_list, message_out, node_answer,
                                    question_out, cache_lease, cache_lease_list, message_gap>;
template <listed_in<message_responses> T>
struct response_list<T> : message_responses {};

// ---- requests ------------------------------------------------------------------------------------------------------

/// Registers a cache on this node, and then streams invalidation_out and cache_verified.
struct register_cache {
  std::string cache;
  bool remove = false;
  std::chrono::milliseconds max_staleness{0};  ///< 0 = the caller is not told whether it is up to date
  std::uint64_t settings = 0;                  ///< a digest, to be compared with other nodes'; 0 = none
  bool unbounded = false;                      ///< neither expiry nor limit
  bool local = false;                          ///< no other node is told: answered once

  using response_type = done;
  static constexpr operation traits() { return {access_mode::write, prerequisite::none, admitted::normally}; }
};

/// Invalidates a key, a tag or a whole cache on all nodes. A node that stops or leaves accepts it until its farewell.
struct invalidate_cache {
  std::string cache;
  std::optional<std::string> key;  ///< nullopt = the whole cache
  bool wait = false;               ///< until every member that may serve caches has applied it
  std::uint64_t except = 0;        ///< the register_cache call that need not be told
  std::optional<cache_copy> copy{};
  std::optional<machine::lock_guard> guard{};
  std::string mark{};  ///< without a key: only entries with this mark

  using response_type = done;
  static constexpr operation traits() { return {access_mode::write, prerequisite::none, admitted::while_stopping}; }
  std::size_t payload_size() const { return (key ? key->size() : 0) + (copy && copy->value ? copy->value->size() : 0); }
};

/// Acknowledges a client cache's invalidations, waits briefly for further ones, and renews its lease.
struct poll_cache {
  std::string cache;
  std::vector<cache_position> leases{};  ///< The node ignores those of other nodes.
  milliseconds max_staleness = max_cache_lease;
  bool release = false;        ///< Ends the lease instead.
  std::uint64_t settings = 0;  ///< See register_cache::settings.
  /// The cache holds keys of the key-value store with this prefix, and each committed change invalidates its key.
  std::optional<std::string> prefix{};

  using response_type = cache_lease;
  static constexpr operation traits() { return {access_mode::privileged_read, prerequisite::none, admitted::normally}; }
};

/// Polls several distinct caches. The node responds as soon as it would respond for one.
struct poll_caches {
  std::vector<poll_cache> polls{};
  /// With a secret id, an early response covers only the caches that have news, and the node keeps the other polls.
  std::uint64_t group = 0;
  bool resumes = false;  ///< The request also repeats the polls that the node has kept for the group.

  using response_type = cache_lease_list;
  static constexpr operation traits() { return poll_cache::traits(); }
};

/// Lists the caches that are registered on this node.
struct list_caches {
  using response_type = cache_list;
  static constexpr operation traits() {
    return {access_mode::read, prerequisite::none, admitted::normally, "the cluster overview includes the caches"};
  }
};

/// Sends a message to the channel's subscribers.
struct publish {
  std::string channel, body;
  std::string client_id{};  ///< It lets a client ignore its own messages, on whichever node it listens.
  std::string instance{};   ///< A client names itself as APPLICATION/INSTANCE.

  using response_type = done;
  static constexpr operation traits() { return {access_mode::write, prerequisite::none, admitted::normally}; }
  std::size_t payload_size() const { return channel.size() + body.size(); }
};

/// Subscribes to a channel, and then streams message_out.
struct listen {
  std::string channel;
  bool own = false;   ///< also to what this node publishes
  bool gaps = false;  ///< Also streams message_gap.

  using response_type = done;
  static constexpr operation traits() { return {access_mode::privileged_read, prerequisite::none, admitted::normally}; }
};

/// Calls the channel's handler on the named node, or on all live nodes including this one. Streams a node_answer for
/// each, and then `done`.
struct ask_nodes {
  std::string node;  ///< empty = all
  std::string channel, body;
  bool each_instance = false;  ///< Calls one handler of each instance on those nodes.
  std::string instance{};      ///< See publish::instance.

  using response_type = node_answer;
  static constexpr operation traits() { return {access_mode::write, prerequisite::none, admitted::normally}; }
  std::size_t payload_size() const { return channel.size() + body.size(); }
};

/// Registers the caller as the channel's handler, and then streams question_out.
struct take_questions {
  std::string channel;
  std::string client_id{}, instance{};  ///< Both are empty for the node's anonymous handler.

  using response_type = done;
  static constexpr operation traits() { return {access_mode::write, prerequisite::none, admitted::normally}; }
};

/// Replies to a question_out.
struct answer_question {
  std::uint64_t question = 0;
  bool failed = false;
  std::string body;  ///< or why there is none

  using response_type = done;
  static constexpr operation traits() { return {access_mode::write, prerequisite::none, admitted::always}; }
  std::size_t payload_size() const { return body.size(); }
};

using message_requests = type_list<register_cache, invalidate_cache, list_caches, publish, listen, ask_nodes,
                                   take_questions, answer_question, poll_cache, poll_caches>;
template <listed_in<message_requests> T>
struct request_list<T> : message_requests {};

// ---- messages between nodes -----------------------------------------------------------------------------------------

/// Caches (docs/services/caches.md, "A lost message is found and repaired"): numbered by origin, cache and boot epoch.
struct invalidation {
  std::string cache;
  std::uint64_t seq = 0;
  std::optional<std::string> key;
  bool want_ack = false;
  std::optional<cache_copy> copy{};
  std::string mark{};  ///< as of invalidate_cache
};

struct invalidations {
  boot_epoch boot;
  std::vector<invalidation> list;

  static constexpr delivery sent_as = delivery::bulk_awaiting_dial;
};

/// Everything up to seq is applied.
struct invalidation_ack {
  boot_epoch boot;
  std::string cache;
  std::uint64_t seq = 0;
};

struct invalidation_pull {
  std::string cache;
  boot_epoch boot;
  std::uint64_t after = 0;
};

/// The missing invalidations are not kept any more: clear the cache, and continue after `last`.
struct invalidation_gone {
  std::string cache;
  boot_epoch boot;
  std::uint64_t last = 0;
};

struct user_message {
  std::string channel, body;
  boot_epoch boot;
  std::uint64_t seq = 0;
  std::string client_id{}, instance{};

  static constexpr delivery sent_as = delivery::bulk_awaiting_dial;
};

/// What an application asks the function that a host has for the channel. Sent once.
struct user_question {
  std::uint64_t id = 0;  ///< chosen by the asking node
  std::string channel, body;
  std::chrono::milliseconds patience{0};  ///< so long the asking node waits
  bool each_instance = false;             ///< Each instance answers, instead of one for the node.
  std::string instance{};

  static constexpr delivery sent_as = delivery::bulk;
};

struct user_answer {
  std::uint64_t id = 0;
  answer_kind what{};
  std::string body;                       ///< or why there is none
  std::optional<std::string> instance{};  ///< Without it, the answer applies to the whole node.
  std::vector<std::string> roster{};      ///< If not empty, the message only lists the instances whose answers follow.

  static constexpr delivery sent_as = delivery::bulk;
};

using bus_messages = type_list<invalidations, invalidation_ack, invalidation_pull, invalidation_gone, user_message,
                               user_question, user_answer>;
template <listed_in<bus_messages> T>
struct peer_list<T> : bus_messages {};

}  // namespace coterie::wire
