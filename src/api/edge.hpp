// Where results become what the public API gives: exceptions, or an error_code beside a value; and objects whose
// constructors hosts don't see.
#pragma once

#include <algorithm>
#include <memory>
#include <string>
#include <system_error>
#include <utility>
#include <vector>

#include "base/result.hpp"
#include "coterie/error.hpp"

namespace coterie::detail {

struct maker {
  template <class T, class... Args>
  static T make(Args&&... args) {
    return T(std::forward<Args>(args)...);
  }
  template <class Service>
  static auto& core_of(const Service& s) {
    return *s.core_;
  }
  template <class CallResult>
  static auto failure_of(const CallResult& r) {
    return r.failure_;
  }
  /// Starts an async_call whose result goes to `f` on any thread, without an executor.
  template <class Call>
  static auto begin(Call call, typename Call::finish f) {
    return std::move(call).begin(std::move(f));
  }
  /// Returns an async_call that starts `inner`. `convert` turns its completion callback into one for `inner`.
  template <class Call, class Inner, class Convert>
  static Call adapt(Inner inner, Convert convert) {
    auto begin_inner = [begin = std::move(inner.begin_), convert](auto limit, typename Call::finish f) {
      return begin(limit, convert(std::move(f)));
    };
    return Call(std::move(begin_inner), std::move(inner.callbacks_), inner.is_harmless_);
  }
  /// Returns a class derived from opaque_result. Its functions must call contents_of() with the same `Contents`.
  template <class Result, class Contents>
  static Result wrap(Contents contents) {
    Result r;
    r.contents_ = std::make_shared<const Contents>(std::move(contents));
    return r;
  }
  template <class Result, class Contents>
  static std::vector<Result> wrap_each(const std::vector<Contents>& all) {
    std::vector<Result> wrapped;
    wrapped.reserve(all.size());
    for (const auto& contents : all) wrapped.push_back(wrap<Result>(contents));
    return wrapped;
  }
  template <class Contents, class Result>
  static const Contents& contents_of(const Result& r) {
    static const Contents empty{};
    return r.contents_ ? *static_cast<const Contents*>(r.contents_.get()) : empty;
  }
};
/// A handle, lease, service or subscription, as the host gets it.
template <class T, class... Args>
T made(Args&&... args) {
  return maker::make<T>(std::forward<Args>(args)...);
}

}  // namespace coterie::detail

namespace coterie::runtime {

/// Throws the error that stands for f.
[[noreturn]] inline void raise(const failure& f) {
  // system_error appends what the code says in general. Behind a zero nobody reads it: it says the same again.
  const auto text = (f.message.empty() ? std::string(describe(f.code)) : f.message) + '\0';
  if (f.code == errc::exists && f.first != 0) throw duplicate_entry_error(f.first, std::max(f.first, f.second), text);
  switch (f.code) {
    case errc::retention_gap:
      throw retention_gap_error(f.first, f.second, text);
    case errc::bad_cron:
      throw cron_error(static_cast<std::size_t>(f.first), text);
    default:
      throw error(make_error_code(f.code), text);
  }
}

template <class T>
T or_throw(result<T> r) {
  if (!r) raise(r.error());
  if constexpr (!std::is_void_v<T>) return std::move(*r);
}

template <class T>
T or_code(result<T> r, std::error_code& ec) {
  ec = r ? std::error_code() : make_error_code(r.error().code);
  if constexpr (!std::is_void_v<T>) return r ? std::move(*r) : T{};
}

}  // namespace coterie::runtime
