// Streams to peers: which are open, who is at the other end, when to dial again. Knows addresses and hellos, not what
// frames mean.
//
// Either side may dial; of two streams both send on the one that the lesser id dialled, so that TCP acknowledges with
// what is sent the other way. Messages for a node without a stream are dropped (every protocol above repeats what
// matters) and make the link dial. Only messages of hosts and invalidations wait for that dial: in a large cluster most
// pairs have no stream until the first of them.
#pragma once

#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "kernel/context.hpp"
#include "wire/peer.hpp"

namespace coterie::engine {

class links {
 public:
  explicit links(context& c) : ctx_(c) {}

  // ---- wishes ----
  /// Opens a stream to this address unless one is open, opening, or was tried less than `again` ago.
  void dial(const address&, duration again = 1s);
  /// Where this node can be reached; a later call replaces it.
  void learn(node_id, const address&);
  void forget(node_id);
  /// Sends on the stream to `to`; false (and a dial) when there is none, also for what waits.
  bool send(node_id to, wire::peer_message);
  void send_on(stream_id, wire::peer_message);
  void hang_up(stream_id);
  /// Returns the id for a stream that the caller dials and manages itself.
  stream_id fresh_id();
  /// Called now and then: every node in `wanted` gets a stream, with back-off.
  void keep(const std::vector<node_id>& wanted);

  // ---- what happened ----
  void on_up(const stream_up&);
  struct ended {
    node_id who;  ///< zero when no hello had come
    bool refused = false;
    bool last = false;  ///< no other stream to that node remains
  };
  ended on_down(const stream_down&);
  /// Whether this is an older start of that node than the newest that was heard of, or another start of the same boot:
  /// its disk is a copy.
  bool is_older(node_id, boot_epoch, std::uint64_t start) const;
  /// Records the newest start of a node. Call it only for a hello that was accepted. Until that start is confirmed,
  /// is_older() ignores its number.
  void note_start(node_id, boot_epoch, std::uint64_t start);
  void confirm_start(node_id);
  /// A hello came: from now on the stream belongs to that node.
  void bind(stream_id, node_id, boot_epoch);
  /// Nothing of that stream is heard any more; it is closed when what was sent on it has had time to arrive.
  void mute(stream_id);
  bool heard(stream_id) const;                    ///< open here, and not muted
  std::optional<node_id> owner(stream_id) const;  ///< nullopt before its hello
  boot_epoch boot_of(node_id) const;              ///< as its streams say; zero without one
  std::optional<address> dialled(stream_id) const;
  /// Whom the other side's certificate names; null when it needed none.
  const std::vector<std::string>* certified(stream_id) const;
  /// The bytes that a node signs for an encrypted stream; empty for any other stream.
  byte_view channel(stream_id) const;
  void note_signer(stream_id, const public_key&);
  /// Encrypted streams that have an owner and were not signed by the key that `key_of` gives for it.
  std::vector<stream_id> signed_by_others(const std::function<const public_key*(node_id)>& key_of) const;
  bool up(node_id) const;
  bool encrypted(node_id) const;  ///< there is a stream, and all to that node are
  bool up(const address&) const;  ///< a bound stream that was dialled to this address
  std::optional<address> where(node_id) const;
  /// This node dialled the address that is known of it, and it was there.
  bool reached(node_id) const;
  /// Who said hello when this address was last dialled; zero = nobody.
  node_id answered_at(const address&) const;
  std::vector<node_id> connected() const;
  /// Open streams on which no hello has come yet.
  std::vector<stream_id> silent() const;
  /// Streams still without a hello after 5 s, to be closed (a stranger that says nothing).
  void chore();
  void close_to(node_id);
  /// Closes the stream that was dialled to this address, if its hello has arrived.
  void close_to(const address&);

 private:
  struct stream {
    bool dialled = false, open = false, muted = false, encrypted = false;
    address to;
    std::optional<node_id> who;
    std::vector<std::string> names{};  // the names in its certificate
    bytes channel{};
    public_key signer{};  // whose key signed the channel at the other end
    boot_epoch boot;
    instant since;
  };
  struct start {
    boot_epoch boot;
    std::uint64_t number = 0;
    bool is_confirmed = false;
  };
  struct dial_state {
    instant last = instant::min();
    duration backoff = 100ms;
  };
  /// What waits for a stream to one node, as long as the dial lasts.
  struct backlog {
    stream_id dial;
    std::vector<bytes> frames;
  };
  std::optional<stream_id> dialled_to(const address&) const;
  stream_id chosen(node_id) const;
  void hold(node_id, const address&, wire::peer_message);
  std::vector<bytes> take_backlog(node_id);
  void drop_backlogs(stream_id dial);

  context& ctx_;
  std::map<stream_id, stream> streams_;
  std::map<node_id, std::set<stream_id>> by_node_;
  std::map<node_id, address> book_;
  std::map<node_id, start> starts_;
  std::map<address, node_id> found_;  // who was at an address that was dialled
  std::map<address, dial_state> dials_;
  std::map<node_id, backlog> backlogs_;
  std::size_t backlog_bytes_ = 0;  // of all
  std::uint64_t next_ = 0;
};

}  // namespace coterie::engine
