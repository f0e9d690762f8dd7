// Answers of a node as JSON documents, beside those that HTTP gives as well (render/documents.hpp). Keys stay for ever.
#pragma once

#include "services/messages/protocol.hpp"
#include "shell/output.hpp"

namespace coterie::command {

json to_json(const wire::explanation&);
json to_json(const wire::cache_info&);

}  // namespace coterie::command
