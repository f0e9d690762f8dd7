// The OpenAPI document of gateway/routes.hpp.
#include <algorithm>

#include <fmt/format.h>

#include "base/version.hpp"
#include "gateway/parser.hpp"
#include "gateway/problems.hpp"
#include "gateway/request.hpp"
#include "gateway/routes.hpp"
#include "gateway/shapes.hpp"
#include "render/items.hpp"

namespace coterie::gateway {

namespace {

json member(std::string_view name, json value) {
  auto j = json::object();
  j[std::string(name)] = std::move(value);
  return j;
}

json schema_of(std::string_view type) {
  if (type.ends_with('?'))
    return member("anyOf", json::array({schema_of(type.substr(0, type.size() - 1)), member("type", "null")}));
  const auto inner = type.substr(1, type.size() - 2);
  if (type.starts_with('[')) return {{"type", "array"}, {"items", schema_of(inner)}};
  if (type.starts_with('(')) return {{"type", "string"}, {"enum", parts_of(inner, '|')}};
  if (const auto bar = type.find('|'); bar != type.npos)
    return member("oneOf", json::array({schema_of(type.substr(0, bar)), schema_of(type.substr(bar + 1))}));
  if (type == "integer") return {{"type", "integer"}, {"format", "int64"}};
  if (type == "object") return {{"type", "object"}, {"additionalProperties", true}};
  if (type == "time") return {{"type", "string"}, {"format", "date-time"}};
  if (type == "fence") return {{"type", "string"}, {"format", "uint64"}, {"pattern", "^[0-9]+$"}};
  const bool is_shape = std::ranges::find(shapes(), type, &shape::name) != shapes().end();
  return is_shape ? member("$ref", fmt::format("#/components/schemas/{}", type)) : member("type", type);
}

json schema_of(const shape& s) {
  json j{{"type", "object"}, {"description", s.help}, {"properties", json::object()}, {"required", json::array()}};
  for (const auto& m : members_of(s.name)) {
    j["properties"][std::string(m.name)] = schema_of(m.type);
    if (m.needed) j["required"].push_back(m.name);
    if (!m.help.empty()) j["description"].get_ref<std::string&>() += fmt::format(" `{}` is {}.", m.name, m.help);
  }
  return j;
}

json content_of(std::string_view type, const char* as_json = "application/json") {
  auto j = json::object();
  if (type == "bytes" || type.starts_with("application/"))
    j[type == "bytes" ? "application/octet-stream" : std::string(type)] = json::object();
  else if (!type.empty())
    j[as_json] = member("schema", schema_of(type));
  return j;
}

bool is_required(const route& r, std::string_view name) {
  if (name == "Coterie-Session") return r.session > session_use::optional;
  if (name == "Coterie-Sequence") return r.session == session_use::write;
  const auto required = parts_of(r.required, ' ');
  return std::ranges::find(required, name) != required.end();
}

bool has_sequence(const route& r) { return r.session != session_use::none && r.session != session_use::read; }

json parameters_of(const route& r) {
  auto all = json::array();
  if (r.has_name())
    all.push_back(
        {{"name", "name"},
         {"in", "path"},
         {"required", true},
         {"description",
          "The name of the resource: the rest of the path, including slashes. It can also be passed as `?name=`."},
         {"schema", schema_of("string")}});
  auto names = parts_of(r.options, ' ');
  if (r.session != session_use::none) names.emplace_back("Coterie-Session");
  if (has_sequence(r)) names.emplace_back("Coterie-Sequence");
  names.emplace_back("Coterie-Require-Quorum");
  names.emplace_back("timeout_ms");
  for (const auto name : names) {
    const auto& o = option_called(name);
    all.push_back({{"name", o.name},
                   {"in", o.name == lowered(o.name) ? "query" : "header"},
                   {"description", o.help},
                   {"schema", schema_of(o.type)}});
    if (is_required(r, name)) all.back()["required"] = true;
    if (name == "If-None-Match" && r.method == "GET") {
      all.back()["description"] = "Respond with status 304 if the key has one of these revisions (its ETag).";
      all.back()["schema"] = schema_of("string");
    }
    // Responses give most positions as integers, and callers pass them back unchanged.
    if (name == "after") all.back()["schema"] = member("anyOf", json::array({schema_of(o.type), schema_of("integer")}));
  }
  return all;
}

json index_header() {
  return {{"description", "A log index, which marks the response as the committed outcome of a session's write."},
          {"schema", schema_of("integer")}};
}

json success_of(const route& r) {
  auto content = content_of(r.answer);
  if (!r.lines.empty()) {
    auto lines = json::array();
    for (const auto one : parts_of(r.lines, ' ')) lines.push_back(schema_of(one));
    for (const auto* one : {"beat_line", "end_line"}) lines.push_back(schema_of(one));
    content["application/x-ndjson"] = member("schema", member("oneOf", std::move(lines)));
  }
  auto j =
      member("description", r.lines.empty() ? "The request succeeded."
                                            : "The response is a stream of JSON lines. The schema describes one line.");
  if (!r.lines.empty() && !r.answer.empty())
    j["description"] =
        "The response is an application/x-ndjson stream only with `watch=true`. Its schema is that of each line.";
  if (r.path == "values/")
    j["headers"]["ETag"] = {{"description", "The key's revision in quotes, for If-Match."},
                            {"schema", schema_of("string")}};
  if (has_sequence(r)) j["headers"]["Coterie-Index"] = index_header();
  if (!content.empty()) j["content"] = std::move(content);
  return j;
}

json error_response(std::string_view description) {
  return {{"description", description}, {"content", content_of("problem", "application/problem+json")}};
}

json operation_of(const route& r) {
  auto id = fmt::format("{}_{}{}", lowered(r.method), r.path, r.has_name() ? "name" : "");
  std::ranges::replace_if(
      id, [](char c) { return c == '/' || c == '.'; }, '_');
  json j{{"operationId", id}, {"summary", r.help}, {"parameters", parameters_of(r)}};
  j["security"] = json::array();
  if (r.needs)
    j["security"].push_back(member("token", json::array({render::role_names.at(static_cast<std::size_t>(*r.needs))})));
  if (!r.body.empty())
    j["requestBody"] =
        member("content", content_of(r.body, r.body_goes_on ? "application/x-ndjson" : "application/json"));
  if (is_required(r, "body")) j["requestBody"]["required"] = true;
  j["responses"][fmt::to_string(r.status)] = success_of(r);
  if (r.method == "GET" && r.path == "values/")
    j["responses"]["304"] = {
        {"description", "The key still has a revision that the If-None-Match header lists. The response has no body."},
        {"headers", success_of(r)["headers"]}};
  if (!r.body.empty())
    j["responses"]["413"] = error_response(fmt::format(
        "{} exceeds {}, or its contents exceed a fixed limit. Do not retry it unchanged.",
        r.body_goes_on ? "A line of the body" : "The body",
        r.most_body < 1u << 20 ? fmt::format("{} KiB", r.most_body >> 10) : fmt::format("{} MiB", r.most_body >> 20)));
  j["responses"]["431"] = member("$ref", "#/components/responses/headers_too_large");
  j["responses"]["default"] = member("$ref", "#/components/responses/problem");
  return j;
}

json whole_description() {
  json j{{"openapi", "3.1.0"},
         {"info",
          {{"title", "coterie"},
           {"version", coterie_version},
           {"description",
            "The HTTP API of a coterie node. Version 1 changes only by additions, so clients must ignore unknown "
            "fields and stream line types."}}}};
  j["servers"].push_back({{"url", "/"}, {"description", "The node that serves this document."}});
  for (const auto& r : routes())
    j["paths"][fmt::format("/v1/{}{}", r.path, r.has_name() ? "{name}" : "")][lowered(r.method)] = operation_of(r);
  for (const auto& k : problem_kinds()) j["x-problems"].push_back(document_of(k));
  auto& parts = j["components"];
  for (const auto& s : shapes()) parts["schemas"][std::string(s.name)] = schema_of(s);
  parts["responses"]["problem"] = error_response("The request failed. `x-problems` lists the error codes.");
  parts["responses"]["problem"]["headers"]["Coterie-Index"] = index_header();
  parts["responses"]["headers_too_large"] = error_response(fmt::format(
      "The request line and headers exceed {} bytes. Do not retry the request unchanged.", most_head_bytes));
  parts["securitySchemes"]["token"] = {{"type", "http"}, {"scheme", "bearer"}};
  return j;
}

}  // namespace

const std::string& openapi() {
  // Never destroyed: a host may exit while its node serves.
  static const auto* const text = new std::string(whole_description().dump(1) + "\n");
  return *text;
}

}  // namespace coterie::gateway
