// What the services hold, as JSON: the same for the command and for the HTTP API. Keys stay for ever.
#pragma once

#include <array>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "render/documents.hpp"

namespace coterie::render {

/// Under `name`. What is not UTF-8 stands under `name_hex`, in hexadecimal digits.
void put_bytes(json& to, const std::string& name, const std::string& bytes);
/// Adds the field `instance`, unless it is empty.
json with_instance(json, const std::string& instance);

/// Lists the consecutive ids of one append.
json stored_ids(std::uint64_t first, std::uint64_t last);

json to_json(const wire::as_of&);
json to_json(const wire::kv_info&, bool with_value);
json to_json(const std::string& journal, const machine::journal_entry&);
json to_json(const std::string& queue, const wire::queue_entry&);
json to_json(const std::string& queue, const wire::entry_status&);
json to_json(const std::string& queue, const wire::entry_status&, const wire::entry_history&);
json to_json(const std::vector<wire::worker_info>&);
json to_json(const wire::run_out&);
json to_json(const wire::node_answer&);
json to_json(const wire::client_info&);
json to_json(const machine::token_record&);  ///< without its hash
/// `found` is the list of locks with that name: empty when it is free.
json lock_in(const std::string& name, const std::vector<wire::lock_info>& found);
json leader_in(const std::string& election, const std::vector<wire::lock_info>& found);

/// By machine::role.
inline constexpr std::array<std::string_view, 3> role_names{"read", "write", "operate"};

}  // namespace coterie::render
