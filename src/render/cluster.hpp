// The whole cluster as one JSON document, which the page at / shows: bounded, and without what is for runners and
// callers alone (parameters, messages, keys of caches).
#pragma once

#include "render/documents.hpp"

namespace coterie::wire {
struct journal_info;
struct node_cursor;
}  // namespace coterie::wire

namespace coterie::render {

json cluster(const wire::status_info&, const wire::member_list&, const wire::services_info&);
/// These return one of that document's journals, and one of a journal's cursors.
json to_json(const wire::journal_info&);
json to_json(const wire::node_cursor&);

/// The page: HTML with all that it needs in it.
extern const std::string_view page;

}  // namespace coterie::render
