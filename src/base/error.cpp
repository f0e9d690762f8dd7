// The sentences of the error codes, and their std::error_category. Knows nothing of who fails.
#include "base/result.hpp"

namespace coterie {
namespace {

class category final : public std::error_category {
 public:
  const char* name() const noexcept override { return "coterie"; }
  std::string message(int value) const override { return describe(static_cast<errc>(value)); }
};

}  // namespace

const std::error_category& coterie_category() noexcept {
  static const category instance;
  return instance;
}

const char* to_string(errc e) noexcept {
  switch (e) {
    case errc::no_quorum:
      return "no_quorum";
    case errc::timeout:
      return "timeout";
    case errc::lock_lost:
      return "lock_lost";
    case errc::not_owner:
      return "not_owner";
    case errc::limit:
      return "limit";
    case errc::bad_name:
      return "bad_name";
    case errc::bad_cron:
      return "bad_cron";
    case errc::no_runner:
      return "no_runner";
    case errc::passive:
      return "passive";
    case errc::retention_gap:
      return "retention_gap";
    case errc::closed:
      return "closed";
    case errc::indeterminate:
      return "indeterminate";
    case errc::in_callback:
      return "in_callback";
    case errc::exists:
      return "exists";
    case errc::no_shared_home:
      return "no_shared_home";
    case errc::not_found:
      return "not_found";
    case errc::held:
      return "held";
    case errc::bad_argument:
      return "bad_argument";
    case errc::unavailable:
      return "unavailable";
  }
  return "unknown";
}

const char* describe(errc e) noexcept {
  switch (e) {
    case errc::no_quorum:
      return "no contact with a majority of the voters";
    case errc::timeout:
      return "the operation timed out";
    case errc::lock_lost:
      return "the lease expired before the lock was released";
    case errc::not_owner:
      return "the lock is not held by the caller";
    case errc::limit:
      return "a limit was reached";
    case errc::bad_name:
      return "the name is not allowed";
    case errc::bad_cron:
      return "the cron expression is invalid";
    case errc::no_runner:
      return "no such runner is registered";
    case errc::passive:
      return "the node is not active and does not accept this work";
    case errc::retention_gap:
      return "the requested entries are no longer retained";
    case errc::closed:
      return "the node has stopped";
    case errc::indeterminate:
      return "the outcome is unknown";
    case errc::in_callback:
      return "a blocking call was made inside a callback of the same node";
    case errc::exists:
      return "the item already exists";
    case errc::no_shared_home:
      return "no shared home is configured";
    case errc::not_found:
      return "the item was not found";
    case errc::held:
      return "the lock is held by another owner";
    case errc::bad_argument:
      return "an argument is invalid";
    case errc::unavailable:
      return "the node cannot serve this request in its current state";
  }
  return "unknown error";
}

}  // namespace coterie
