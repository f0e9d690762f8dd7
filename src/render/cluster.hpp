// The whole cluster as one JSON document. The dashboard polls it every second, so its lists are bounded, and it omits
// the parameters of jobs and the keys of caches, which can be large.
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
