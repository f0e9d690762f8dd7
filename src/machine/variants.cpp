// The code of this layer's wide variants.
#include "base/wide_variant_code.hpp"
#include "machine/happening.hpp"
#include "machine/types.hpp"

namespace coterie {

template class compiled_once<machine::command_body::alternatives>;
template class compiled_once<machine::record::alternatives>;
template class compiled_once<machine::happening::alternatives>;

}  // namespace coterie
