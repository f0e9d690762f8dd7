// A plugin for the Cap'n Proto compiler. For NAME.capnp it writes NAME.codec.h, which has put() and get() for each
// struct, as src/wire/schemas/codec.capnp describes. They are templates, so one schema serves every C++ struct that has
// its members, and the compiler checks each member's name and type.
#include <algorithm>
#include <cctype>
#include <cstdint>
#include <filesystem>
#include <fstream>
#include <iostream>
#include <map>
#include <optional>
#include <stdexcept>
#include <string>
#include <vector>

#include <unistd.h>

#include <capnp/schema.capnp.h>
#include <capnp/serialize.h>
#include <fmt/format.h>

namespace {

using capnp::schema::CodeGeneratorRequest;
using capnp::schema::Field;
using capnp::schema::Node;
using capnp::schema::Type;

std::string title_case(std::string name) {
  name[0] = static_cast<char>(std::toupper(name[0]));
  return name;
}

std::string snake_case(const std::string& name) {
  std::string out;
  for (const char c : name) out.append(std::isupper(c) != 0 ? "_" : "").push_back(static_cast<char>(std::tolower(c)));
  return out;
}

std::string constant_case(const std::string& name) {
  auto out = snake_case(name);
  for (char& c : out) c = static_cast<char>(std::toupper(c));
  return out;
}

std::string stem_of(const char* path) { return std::filesystem::path(path).stem(); }

std::string short_name(Node::Reader node) { return node.getDisplayName().slice(node.getDisplayNamePrefixLength()); }

std::vector<Field::Reader> fields_of(Node::Reader node) {
  const auto all = node.getStruct().getFields();
  std::vector<Field::Reader> ordered(all.size());
  for (const auto field : all) ordered.at(field.getCodeOrder()) = field;
  return ordered;
}

class generator {
 public:
  explicit generator(CodeGeneratorRequest::Reader request) {
    for (const auto node : request.getNodes()) nodes_.emplace(node.getId(), node);
  }

  std::string header(CodeGeneratorRequest::RequestedFile::Reader file) const {
    std::string code;
    for (const auto nested : nodes_.at(file.getId()).getNestedNodes()) {
      const auto node = nodes_.at(nested.getId());
      if (node.isEnum()) code += enum_codec(node);
      if (node.isStruct() && !annotation(node, "custom")) code += codecs(node);
    }
    std::string includes;
    for (const auto import : file.getImports()) {
      const auto name = stem_of(import.getName().cStr());
      if (name != "c++" && name != "codec") includes += fmt::format("#include \"{}.codec.h\"\n", name);
    }
    return fmt::format(
        "// Generated from {0} by tools/codecs.\n#pragma once\n\n#include \"wire/conversions.hpp\"\n"
        "#include \"{0}.h\"\n{1}\nnamespace coterie::wire::schema {{\n\n{2}}}\n",
        file.getFilename().cStr(), includes, code);
  }

 private:
  /// Returns the annotation's text, which is empty for a flag, or nothing if the node or field lacks it.
  std::optional<std::string> annotation(auto annotated, const std::string& name) const {
    for (const auto a : annotated.getAnnotations())
      if (short_name(nodes_.at(a.getId())) == name) return a.getValue().isText() ? a.getValue().getText().cStr() : "";
    return std::nullopt;
  }

  std::string class_of(Node::Reader node) const {
    const auto parent = nodes_.at(node.getScopeId());
    return (parent.isFile() ? "" : class_of(parent) + "::") + title_case(short_name(node));
  }

  Node::Reader group_of(Field::Reader field) const { return nodes_.at(field.getGroup().getTypeId()); }

  // ---- one value: `member` is a C++ expression, `b` is the enclosing builder, and `r` the enclosing reader ----

  std::string encoded(Type::Reader type, const std::string& member) const {
    if (type.isVoid()) return "";
    if (type.isEnum()) return fmt::format("as_enum<{}>({})", class_of(nodes_.at(type.getEnum().getTypeId())), member);
    return fmt::format("{}({})", type.isText() ? "text" : type.isData() ? "blob" : "to_wire", member);
  }

  std::string put_value(Field::Reader field, const std::string& member) const {
    const auto name = title_case(field.getName());
    if (field.isGroup() || field.getSlot().getType().isStruct())
      return fmt::format("put(b.init{}(), {});", name, member);
    const auto type = field.getSlot().getType();
    if (!type.isList()) return fmt::format("b.set{}({});", name, encoded(type, member));
    const auto element = type.getList().getElementType();
    if (element.isStruct()) return fmt::format("put_list(b.init{0}(count({1})), {1});", name, member);
    return fmt::format("set_each(b.init{0}(count({1})), {1}, [](const auto& e) {{ return {2}; }});", name, member,
                       encoded(element, "e"));
  }

  std::string get_value(Field::Reader field, Type::Reader type, const std::string& from,
                        const std::string& member) const {
    if (type.isVoid()) return "";
    if (type.isStruct() || type.isEnum()) return fmt::format("get({}, {});", from, member);
    if (type.isList())
      return fmt::format("get_each({}, {}, [](auto from, auto& e) {{ {} }});", from, member,
                         get_value(field, type.getList().getElementType(), "from", "e"));
    if (annotation(field, "name")) return fmt::format("{} = get_name({});", member, from);
    if (const auto via = annotation(field, "via")) return fmt::format("{} = {}({});", member, *via, from);
    if (const auto max = annotation(field, "max")) return fmt::format("{} = at_most({}, {});", member, from, *max);
    if (const auto last = annotation(field, "last"))
      return fmt::format("{0} = get_enum({1}, std::remove_reference_t<decltype({0})>::{2});", member, from, *last);
    return fmt::format("from_wire({}, {});", from, member);
  }

  std::string get_value(Field::Reader field, const std::string& member) const {
    const auto from = fmt::format("r.get{}()", title_case(field.getName()));
    if (field.isGroup()) return fmt::format("get({}, {});", from, member);
    return get_value(field, field.getSlot().getType(), from, member);
  }

  // ---- one field, which may be absent ----

  std::string is_present(Field::Reader field) const {
    const auto name = title_case(field.getName());
    if (!field.isGroup()) return fmt::format("r.has{}()", name);
    return fmt::format("r.get{}().has{}()", name, title_case(fields_of(group_of(field)).front().getName()));
  }

  std::string put_field(Field::Reader field, const std::string& member) const {
    if (annotation(field, "optional")) return fmt::format("if ({}) {}", member, put_value(field, "*" + member));
    if (annotation(field, "omitEmpty")) return fmt::format("if (!is_empty({})) {}", member, put_value(field, member));
    return put_value(field, member);
  }

  std::string get_field(Field::Reader field, const std::string& member) const {
    if (annotation(field, "optional"))
      return fmt::format("if ({}) {}", is_present(field), get_value(field, member + ".emplace()"));
    if (annotation(field, "required"))
      return fmt::format("require({}, \"a required field is missing\"); {}", is_present(field),
                         get_value(field, member));
    return get_value(field, member);
  }

  // ---- whole types ----

  std::string enum_codec(Node::Reader node) const {
    std::string checks, last;
    for (const auto e : node.getEnum().getEnumerants()) {
      last = snake_case(e.getName());
      checks += fmt::format("  static_assert(as_enum<V>({}::{}) == V::{});\n", class_of(node),
                            constant_case(e.getName()), last);
    }
    return fmt::format("template <class V>\nvoid get({} e, V& v) {{\n{}  v = get_enum(e, V::{});\n}}\n\n",
                       class_of(node), checks, last);
  }

  std::string functions(Node::Reader node, const std::string& puts, const std::string& gets) const {
    return fmt::format(
        "template <class V>\nvoid put({0}::Builder b, const V& v) {{\n{1}}}\n"
        "template <class V>\nvoid get({0}::Reader r, V& v) {{\n{2}}}\n\n",
        class_of(node), puts, gets);
  }

  std::string struct_codec(Node::Reader node) const {
    std::string puts, gets;
    for (const auto field : fields_of(node)) {
      if (annotation(field, "custom")) continue;
      const auto member = "v." + annotation(field, "member").value_or(snake_case(field.getName()));
      puts += fmt::format("  {}\n", put_field(field, member));
      gets += fmt::format("  {}\n", get_field(field, member));
    }
    return functions(node, puts, gets);
  }

  std::string optional_codec(Node::Reader node) const {
    const auto fields = fields_of(node);
    if (fields.size() != 2 || fields[0].getName() != "none" || fields[1].getName() != "some")
      throw std::runtime_error(class_of(node) +
                               " has a union other than none and some: annotate it with $variant or $custom");
    return functions(
        node, fmt::format("  if (!v) return b.setNone();\n  {}\n", put_value(fields[1], "*v")),
        fmt::format("  if (r.isNone()) return v.reset();\n  require(r.isSome(), \"unknown optional\");\n  {}\n",
                    get_value(fields[1], "v.emplace()")));
  }

  /// Alternatives that are unknown or $custom are left to a hand-written get_custom().
  std::string variant_codec(Node::Reader node, const std::string& cpp_namespace) const {
    std::string puts, cases;
    for (const auto field : fields_of(node)) {
      if (field.getDiscriminantValue() == Field::NO_DISCRIMINANT || annotation(field, "custom")) continue;
      auto type = annotation(field, "type").value_or(snake_case(field.getName()));
      if (type.find("::") == std::string::npos) type.insert(0, cpp_namespace + "::");
      const auto part = annotation(field, "member");
      const auto member = part ? "v." + *part : "v";
      puts += fmt::format(
          "template <std::same_as<{}> V>\nvoid put_alternative({}::Builder b, [[maybe_unused]] const V& v) {{ {} }}\n",
          type, class_of(node), put_value(field, member));
      cases += fmt::format("    case {}::{}: {{ {} v{{}}; {} return Variant(std::move(v)); }}\n", class_of(node),
                           constant_case(field.getName()), type, get_value(field, member));
    }
    return fmt::format(
        "{}template <class Variant>\nVariant get_alternative(std::same_as<{}::Reader> auto r) {{\n"
        "  switch (r.which()) {{\n{}    default: return get_custom(r);\n  }}\n}}\n\n",
        puts, class_of(node), cases);
  }

  std::string codecs(Node::Reader node) const {
    std::string groups;
    for (const auto field : fields_of(node))
      if (field.isGroup() && !annotation(field, "custom")) groups += codecs(group_of(field));
    if (const auto cpp_namespace = annotation(node, "variant")) return groups + variant_codec(node, *cpp_namespace);
    return groups + (node.getStruct().getDiscriminantCount() > 0 ? optional_codec(node) : struct_codec(node));
  }

  std::map<std::uint64_t, Node::Reader> nodes_;
};

}  // namespace

int main() try {
  capnp::StreamFdMessageReader input(STDIN_FILENO);
  const auto request = input.getRoot<CodeGeneratorRequest>();
  const generator codecs(request);
  for (const auto file : request.getRequestedFiles()) {
    std::ofstream out;
    out.exceptions(std::ios::failbit | std::ios::badbit);
    out.open(stem_of(file.getFilename().cStr()) + ".codec.h");
    out << codecs.header(file) << std::flush;
  }
} catch (const std::exception& e) {
  std::cerr << "cannot generate codecs: " << e.what() << '\n';
  return 1;
}
