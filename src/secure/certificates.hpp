// What an authority gives a node for its streams: a certificate with its private key, and whom to believe. Immutable,
// and without files.
#pragma once

#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "base/result.hpp"
#include "base/time.hpp"
#include "secure/validity.hpp"

namespace coterie::secure {

class certificates {
 public:
  /// In PEM, with the file's name for error messages. The certificate may be followed by those between it and the
  /// authority.
  struct text {
    std::string name;
    std::string_view all;
  };
  struct texts {
    text authorities, certificate, key;
  };
  /// Refuses what other nodes would refuse, but for the time: see valid_at().
  static result<std::shared_ptr<const certificates>> parse(const texts&);
  ~certificates();
  certificates(const certificates&) = delete;
  certificates& operator=(const certificates&) = delete;

  /// Between these all of its chain is valid, with the authority.
  wall_time begins() const { return begins_; }
  wall_time ends() const { return ends_; }
  bool valid_at(wall_time t) const { return begins_ <= t && t < ends_; }
  /// Returns the validity of each certificate in the chain, starting with the node's own, followed by that of the three
  /// other trusted CAs that expire first.
  const std::vector<validity>& validities() const { return validities_; }
  /// Whom it names, as other nodes see it.
  const std::vector<std::string>& names() const { return names_; }

 private:
  friend class tls_setup;
  friend class tls_end;
  struct parts;
  certificates();
  std::string why_unusable() const;  // empty = it is not
  std::unique_ptr<parts> parts_;
  wall_time begins_ = wall_time::min(), ends_ = wall_time::max();
  std::vector<validity> validities_;
  std::vector<std::string> names_;
};

}  // namespace coterie::secure
