// The schema of each record of API tokens. tools/codecs generates the codecs.
#pragma once

#include "services/tokens/types.hpp"
#include "tokens.codec.h"
#include "wire/structs.hpp"

namespace coterie::wire::schema {

template <>
struct stored_as<machine::token_record> : root<Token> {};

}  // namespace coterie::wire::schema
