// The schema of each record of client sessions. tools/codecs generates the codecs.
#pragma once

#include "clients.codec.h"
#include "services/clients/types.hpp"
#include "wire/structs.hpp"

namespace coterie::wire::schema {

template <>
struct stored_as<machine::client_record> : root<ClientRecord> {};
template <>
struct stored_as<machine::instance_record> : root<InstanceRecord> {};

}  // namespace coterie::wire::schema
