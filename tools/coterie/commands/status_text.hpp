// Describes the status document of a node for people. It must not depend on how the node is reached.
#pragma once

#include <string>

#include "shell/output.hpp"

namespace coterie::command {

/// Returns what the node is doing, as a phrase that follows its name, such as "is ready" or "has no quorum".
std::string state_phrase(const json& status_document);

/// Returns the verdict, the leader, the fault tolerance and the conditions.
std::string status_text(const json& status_document);
/// Returns the lines that `--verbose` adds. `key_in_use` may be empty.
std::string status_details(const json& status_document, const std::string& key_in_use);

/// Returns a table of the quotas in a status document.
std::string quota_table(const json& quotas);

/// Returns the feature level, and what delays the next one, as one line.
std::string level_line(const json& status_document, const std::string& node);

}  // namespace coterie::command
