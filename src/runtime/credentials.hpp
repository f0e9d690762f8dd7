// What a node proves itself with: the cluster's keys, and certificates where there are some.
#pragma once

#include <filesystem>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "base/result.hpp"
#include "base/time.hpp"
#include "runtime/driver.hpp"
#include "secure/keyring.hpp"
#include "secure/safe_file.hpp"
#include "secure/tls.hpp"

namespace coterie::runtime {

struct credentials {
  std::shared_ptr<const secure::keyring> keys;  ///< null = nothing is encrypted
  secure::certified certificates;
};

/// From the files that the options name; null and empty without.
result<std::shared_ptr<const secure::keyring>> load_keys(const driver_options&);
result<secure::certified> load_certificates(const driver_options&);
/// Those files, first that of the keys.
std::vector<std::filesystem::path> credential_files(const driver_options&);
std::vector<secure::file_mark> marks_of(const std::vector<std::filesystem::path>&);

std::vector<std::string> names_of(const secure::keyring&);
/// Which keys and whose certificate a node goes by, for the log.
std::string in_words(const credentials&);
/// Returns why a node keeps its present certificate although the files now hold another one, which is not valid at
/// `now`. Returns an empty string if it takes the new one.
std::string why_kept(const secure::certified& present, const secure::certified& found, wall_time now);
/// Returns a warning for each certificate that is not valid or expires soon.
wire::conditions warnings_of(const std::vector<secure::validity>&, wall_time now);
/// Returns those of the node's certificates, and a reminder while nodes can still connect without one.
wire::conditions warnings_of(const secure::certified&, wall_time now);
/// Returns a condition if reloading a file has failed. `kept` says what stays in use, and `error` may be empty.
wire::conditions reload_warnings(std::string_view kept, const std::string& error);

}  // namespace coterie::runtime
