// What a node gossips about its own conditions, its links and members that lag behind the log. A node that sees no
// problem gossips nothing. This file knows neither how problems are detected nor how they are described.
#pragma once

#include <cstdint>
#include <map>
#include <string_view>

#include "base/ids.hpp"
#include "swim/membership.hpp"
#include "wire/conditions.hpp"

namespace coterie::engine {

/// The numbers are bits in gossip. Readers ignore those that they do not know.
enum class symptom : std::uint8_t {
  no_datagrams = 1,     ///< No datagram from the member arrives.
  packet_loss = 2,      ///< Many pings to the member remain unanswered.
  no_connection = 4,    ///< No TCP connection to the member can be opened.
  no_large_frames = 8,  ///< A connection opens, but a frame of several packets does not arrive.
  lags = 16,            ///< The member has only the log up to `position`.
  lags_for_long = 32,
};

/// What the reporting node observes of one member.
struct observation {
  std::uint8_t symptoms = 0;
  log_index position;

  bool has(symptom s) const { return (symptoms & static_cast<std::uint8_t>(s)) != 0; }
  void add(symptom s) { symptoms |= static_cast<std::uint8_t>(s); }
  friend bool operator==(const observation&, const observation&) = default;
};

using health_report = std::map<node_id, observation>;

/// Gossips this node's report, or as many of its entries as fit into one datum.
void publish_health(const health_report&, swim::membership&, const times& now);
/// Returns the member's report. It is empty if the member is not alive, or has restarted since.
health_report health_reported_by(const swim::member&, const swim::membership&);

/// Encodes the first condition of each code into one datum. The input must be sorted. Texts that do not fit are
/// omitted.
bytes encode_conditions(const wire::conditions&);
/// Returns the conditions up to the first one that is incomplete.
wire::conditions decode_conditions(byte_view);

/// Gossips this node's own conditions. An empty list withdraws them.
void publish_conditions(const wire::conditions&, swim::membership&, const times& now);
/// Returns the member's conditions, under the same rule as its report. They have no subject, and may have no text.
wire::conditions conditions_reported_by(const swim::member&, const swim::membership&);
/// Returns true if the member, which may be this node, reports the condition `disk_failing`.
bool has_failing_disk(node_id, const swim::membership&);

/// A nearly full disk has its own gossip key.
void publish_full_disk(bool is_full, swim::membership&, const times& now);
bool has_full_disk(node_id, const swim::membership&);

}  // namespace coterie::engine
