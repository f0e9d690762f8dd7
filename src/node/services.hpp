// The list of all services. Everything that involves each of them is derived from it.
#pragma once

#include <type_traits>

#include "node/protocol.hpp"
#include "services/clients/service.hpp"
#include "services/jobs/service.hpp"
#include "services/journals/service.hpp"
#include "services/kv/service.hpp"
#include "services/locks/service.hpp"
#include "services/messages/service.hpp"
#include "services/queues/service.hpp"
#include "services/snapshots/service.hpp"
#include "services/tokens/service.hpp"
#include "services/transactions/service.hpp"
#include "wire/peer.hpp"

namespace coterie::engine {

/// The order is part of the replicated behaviour, because the services end a session and propose their duties in it.
/// Add a new service at the end.
struct service_list {
  explicit service_list(kernel& k)
      : locks(k),
        clients(k, locks, &jobs, &journals),
        jobs(k),
        journals(k, locks.fenced),
        kv(k, locks.fenced),
        transactions(k, kv.writes),
        queues(k),
        snapshots(k),
        tokens(k),
        messages(k, locks.fenced) {}

  /// These call the function of the same name on every service.
  void enter(work_stage);
  pending_work pending(work_stage);

  lock_service locks;
  client_service clients;
  job_service jobs;
  journal_service journals;
  kv_service kv;
  transaction_service transactions;
  queue_service queues;
  snapshot_service snapshots;
  token_service tokens;
  message_service messages;
};
COTERIE_COMPONENTS(service_list, locks, clients, jobs, journals, kv, transactions, queues, snapshots, tokens, messages)

template <class F>
void each_service(service_list& all, F f) {
  with_components(all, [&](auto&... service) { (f(service), ...); });
}

/// The lists of a service's state, which are empty if it has none.
template <class State>
struct lists_of {
  using commands = typename State::commands;
  using records = typename State::records;
  using happenings = typename State::happenings;
};
template <>
struct lists_of<void> {
  using commands = type_list<>;
  using records = type_list<>;
  using happenings = type_list<>;
};

template <class... Service>
struct service_types {
  using requests = decltype(((wire::cluster_requests() + wire::overview_requests() + wire::comparison_requests()) +
                             ... + typename Service::requests()));
  using responses = decltype(((wire::common_responses() + wire::cluster_responses() + wire::overview_responses() +
                               wire::comparison_responses()) +
                              ... + typename Service::responses()));
  using messages =
      decltype(((wire::kernel_messages() + wire::overview_messages()) + ... + typename Service::messages()));
  using commands =
      decltype((machine::kernel_commands() + ... + typename lists_of<typename Service::state>::commands()));
  using records = decltype((machine::kernel_records() + ... + typename lists_of<typename Service::state>::records()));
  using happenings =
      decltype((machine::kernel_happenings() + ... + typename lists_of<typename Service::state>::happenings()));
};
struct to_service_types {
  template <class... Service>
  service_types<Service...> operator()(Service&...) const {
    return {};
  }
};

using all_services = decltype(with_components(std::declval<service_list&>(), to_service_types()));
using all_requests = all_services::requests;
using all_responses = all_services::responses;
using all_peer_messages = all_services::messages;
using all_commands = all_services::commands;
using all_records = all_services::records;
using all_happenings = all_services::happenings;

}  // namespace coterie::engine
