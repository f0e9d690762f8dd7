#include "services/kv/codec.hpp"

namespace coterie::wire::schema {

void put(ValueRecord::Builder b, const machine::kv_record& v) {
  b.setKey(text(v.key));
  b.setValue(blob(v.is.value));
  b.setRevision(v.is.revision);
  b.setOwner(v.is.owner.value);
  b.setEnds(put_time(v.is.ends));
  b.setApart(v.is.apart);
}

machine::kv_record get(ValueRecord::Reader r) {
  return {
      get_text(r.getKey()),
      {get_string(r.getValue()), r.getRevision(), session_epoch(r.getOwner()), get_time(r.getEnds()), r.getApart()}};
}

}  // namespace coterie::wire::schema
