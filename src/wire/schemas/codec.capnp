# Annotations that describe how a schema maps to C++ structs. tools/codecs generates put() and get() from them.
#
# Without annotations, the field `keyWindow` is the member `key_window`, and wire/conversions.hpp converts its value. A union
# of `none` and `some` is a std::optional. Fields are written in the order in which they appear in the schema, which
# determines the encoded bytes.
@0xe4b1c9a7d2f05368;

using Cxx = import "/capnp/c++.capnp";
$Cxx.namespace("coterie::wire::annotations");

# The C++ member has this name, which may be a path such as "part.after".
annotation member(field, group, union) :Text;

# The string, or each string of the list, is a name: the decoder refuses more than 255 bytes.
annotation name(field) :Void;

# The integer is a C++ enum with this last enumerator: the decoder refuses larger values.
annotation last(field) :Text;

# The decoder refuses values above this number.
annotation max(field) :Text;

# This addition to a command needs the feature with this name in base/level.hpp. Only tools/check reads the annotation,
# so the command's traits must also return that level (docs/internals/protocol.md, Versions).
annotation since(field, group, union, enumerant) :Text;

# The decoder passes the value through this function, which may refuse or adjust it.
annotation via(field) :Text;

# The member is a std::optional, and a null pointer means that it is empty. In a group, the first field decides.
annotation optional(field, group) :Void;

# An empty string or list is written as a null pointer.
annotation omitEmpty(field) :Void;

# The decoder refuses a null pointer.
annotation required(field) :Void;

# No code is generated for this part. It has a hand-written codec, or is not used.
annotation custom(struct, field, group) :Void;

# The struct's union is a C++ variant of structs in this namespace. Each alternative is the whole struct, or the member
# of it that `member` names. Hand-written code handles the fields outside the union.
annotation variant(struct) :Text;

# The alternative's C++ struct has this name.
annotation type(field, group) :Text;
