// The code of this layer's wide variants.
#include "base/wide_variant_code.hpp"
#include "wire/peer.hpp"
#include "wire/request.hpp"

namespace coterie {

template class compiled_once<wire::request::alternatives>;
template class compiled_once<wire::response::alternatives>;
template class compiled_once<wire::peer_message::alternatives>;

}  // namespace coterie
