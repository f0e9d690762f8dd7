// `coterie init`: decides which files a cluster's setup directory lacks, and generates them. It contacts no machine.
// The directory itself is the only state, so a run that was interrupted can simply be repeated.
#include <algorithm>
#include <chrono>
#include <set>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "base/time_text.hpp"
#include "commands.hpp"
#include "init/machines.hpp"
#include "init/scripts.hpp"
#include "init/setup_directory.hpp"
#include "secure/algorithms.hpp"
#include "secure/issuing.hpp"
#include "secure/keyring.hpp"
#include "secure/tokens.hpp"
#include "shell/output.hpp"
#include "shell/text.hpp"

namespace coterie::command {

namespace {

constexpr std::chrono::days ca_lifetime{3'650};
/// Certificates are valid this long before they are issued, for machines whose clocks are slow.
constexpr std::chrono::hours certificate_backdating{24};

template <class T>
T value_or_raise(result<T> r) {
  if (!r) throw command_error(failed, r.error().message, r.error().code);
  return std::move(*r);
}

class cluster_setup {
 public:
  explicit cluster_setup(const init_options& o) : options_(o), path_(expand_home(o.directory)), files_(path_) {
    machines_ = read_machines(path_);
    is_first_run_ = machines_.empty();
    if (is_first_run_) check_first_run();
    add_machines(machines_, o);
    plan_shared_files();
    std::vector<std::string> urls;
    for (const auto& m : machines_) {
      plan_machine(m);
      urls.push_back("https://" + m.api().str());
    }
    files_.update("client.env", client_script(urls, std::filesystem::canonical(path_)), access::shareable);
    written_ = files_.commit();
  }

  json as_json() const {
    auto machines = json::array();
    for (const auto& m : machines_)
      machines.push_back({{"name", m.name},
                          {"address", m.at.str()},
                          {"api", "https://" + m.api().str()},
                          {"founder", m.is_founder()},
                          {"certificate_expires", rfc3339(expiry_of(m.name + "/node.pem"))}});
    return {{"directory", path_.string()}, {"machines", machines}, {"written", written_}, {"warnings", warnings()}};
  }

  std::string as_report() const {
    table t({"MACHINE", "ADDRESS", "API", "CERTIFICATE EXPIRES"});
    for (const auto& m : machines_)
      t.add({m.name, m.at.str(), "https://" + m.api().str(), utc_day(expiry_of(m.name + "/node.pem"))});
    auto text = t.text();
    for (const auto& warning : warnings()) text += fmt::format("\n{} {}\n", paint(colour::yellow, "warning:"), warning);
    if (written_.empty()) return text + "\nNothing has changed.\n";
    text += fmt::format("\nKeep the directory {} secret, and back it up. Next steps:\n", shell_word(path_.string()));
    const auto word = [&](const std::string& name) { return shell_word(files_.path_of(name)); };
    for (const auto& m : machines_)
      if (was_written(m.name + "/install.sh"))
        text += fmt::format("  ssh {} sudo sh <{}\n", m.at.host, word(m.name + "/install.sh"));
    if (was_written("app.token"))
      text += fmt::format("  ssh {} sudo coterie token add app --from - --timeout 1m <{}\n", machines_.front().at.host,
                          word("app.token"));
    return text + fmt::format("  . {}\n", word("client.env"));
  }

 private:
  using access = setup_directory::access;

  void check_first_run() const {
    if (options_.machines.empty())
      throw command_error(wrong_usage, fmt::format("{} has no machines: list their addresses, as in 'coterie init "
                                                   "10.0.0.1 10.0.0.2 10.0.0.3', or choose the directory with --dir",
                                                   path_.string()));
    if (!std::filesystem::is_empty(path_) && !files_.read("cluster.key"))
      throw command_error(
          wrong_usage,
          fmt::format("{} contains other files: choose a new or empty directory with --dir", path_.string()));
  }

  secret_text required(const std::string& name) const {
    if (auto content = files_.read(name)) return std::move(*content);
    throw command_error(failed, fmt::format("{} is missing, and the existing machines would not accept a new one: "
                                            "restore it from your backup",
                                            files_.path_of(name)));
  }

  wall_time expiry_of(const std::string& name) const {
    return value_or_raise(secure::certificate_expiry({files_.path_of(name), required(name).view()}));
  }

  void plan_shared_files() {
    if (is_first_run_ && !files_.read("cluster.key")) {
      files_.create("cluster.key", new_key_file_text(), access::secret);
      files_.create(".gitignore", "*\n", access::shareable);
    }
    if (const auto keys = secure::keyring::parse(required("cluster.key").view(), ""); !keys)
      throw command_error(failed, fmt::format("{}: {}", files_.path_of("cluster.key"), keys.error().message));
    if (!files_.read("ca.pem")) {
      if (is_first_run_ && !files_.read("ca.key"))
        files_.create("ca.key", value_or_raise(secure::new_private_key()).view(), access::secret);
      const auto key = required("ca.key");
      const auto ca = secure::issue_ca_certificate({files_.path_of("ca.key"), key.view()}, valid_for(ca_lifetime));
      files_.create("ca.pem", value_or_raise(ca), access::shareable);
    }
    if (!files_.read("app.token")) files_.create("app.token", secure::new_token("app") + "\n", access::secret);
  }

  secure::validity_period valid_for(ms lifetime) const { return {now_ - certificate_backdating, now_ + lifetime}; }

  std::string certificate_for(const planned_machine& m, const secret_text& key, ms lifetime) const {
    const auto valid = valid_for(lifetime);
    if (const auto ends = expiry_of("ca.pem"); ends < valid.ends)
      throw command_error(failed, fmt::format("{} expires on {}, before a new certificate would: shorten --valid-for, "
                                              "or remove that file to renew it, and give the new one to all clients",
                                              files_.path_of("ca.pem"), utc_day(ends)));
    const auto ca = required("ca.pem"), ca_key = required("ca.key");
    return value_or_raise(secure::issue_certificate(
        {m.name, m.certificate_hosts(), {files_.path_of(m.name + "/node.key"), key.view()}, valid},
        {files_.path_of("ca.pem"), ca.view()}, {files_.path_of("ca.key"), ca_key.view()}));
  }

  /// Reissues a certificate that lacks a host under which clients reach the machine, or else adds a warning. The new
  /// one keeps the old one's names and expiry.
  void complete_certificate(planned_machine m, const secret_text& key) {
    const auto file = m.name + "/node.pem";
    const auto pem = required(file), ca = required("ca.pem");
    const secure::certificates::text certificate{file, pem.view()};
    std::set missing(m.api_names.begin(), m.api_names.end());
    missing.insert(m.at.host);
    std::erase_if(missing, [&](const std::string& host) { return secure::is_valid_for_host(certificate, host); });
    if (missing.empty()) return;
    for (auto& host : secure::certified_hosts(certificate)) m.api_names.push_back(std::move(host));
    const bool is_ours = secure::is_signed_by(certificate, {"ca.pem", ca.view()});
    const auto lifetime = expiry_of(file) - now_;
    std::string obstacle =
        is_ours ? "it has expired: use --renew" : "another CA issued it: request a new certificate from that CA";
    try {
      if (is_ours && lifetime > ms(0)) return files_.update(file, certificate_for(m, key, lifetime), access::shareable);
    } catch (const command_error& e) {
      obstacle = e.what();
    }
    certificate_warnings_.push_back(fmt::format("{} is not valid for {}, and was not reissued because {}",
                                                files_.path_of(file), fmt::join(missing, ", "), obstacle));
  }

  void plan_machine(const planned_machine& m) {
    const auto own = [&](const char* file) { return m.name + "/" + file; };
    if (m.is_new) files_.create(own("coterie.toml"), m.configuration(), access::shareable);

    const auto cluster_key = required("cluster.key");
    files_.update(own("cluster.key"), cluster_key.view(), access::secret);

    // A new key is written after its certificate, so that an interruption leaves no certificate with the wrong key.
    const auto old_key = files_.read(own("node.key"));
    const auto key = old_key ? *old_key : value_or_raise(secure::new_private_key());
    if (options_.renew || m.is_new || !old_key || !files_.read(own("node.pem")))
      files_.update(own("node.pem"), certificate_for(m, key, options_.valid_for), access::shareable);
    if (!old_key) files_.create(own("node.key"), key.view(), access::secret);
    expiry_of(own("node.pem"));  // Refuses a damaged certificate.
    complete_certificate(m, key);

    const auto ca = required("ca.pem"), configuration = required(own("coterie.toml"));
    const auto certificate = required(own("node.pem"));
    files_.update(own("ca.pem"), ca.view(), access::shareable);
    files_.update(
        own("install.sh"),
        install_script(m.name, {configuration.view(), cluster_key.view(), ca.view(), certificate.view(), key.view()}),
        access::secret);
  }

  bool was_written(const std::string& name) const { return std::ranges::count(written_, name) > 0; }

  std::vector<std::string> warnings() const {
    auto all = certificate_warnings_;
    if (machines_.size() < 3) all.emplace_back("a cluster needs three machines to survive the failure of one");
    for (const auto& m : machines_)
      if (machines_.size() > 1 && m.seeds == std::vector{m.at})
        all.push_back(
            fmt::format("{0} is its own only seed, so it could found a second cluster after losing its data: "
                        "once the others have joined, list them as its seeds and remove bootstrap, in {1} "
                        "and on {0}",
                        m.name, files_.path_of(m.name + "/coterie.toml")));
    return all;
  }

  const init_options& options_;
  const wall_time now_ = std::chrono::floor<std::chrono::seconds>(wall_now());
  const std::filesystem::path path_;
  setup_directory files_;
  std::vector<planned_machine> machines_;
  std::vector<std::string> written_, certificate_warnings_;
  bool is_first_run_ = false;
};

}  // namespace

int init_machines(const common& c, const init_options& o) {
  if (o.valid_for < std::chrono::hours(1) || o.valid_for > ca_lifetime)
    throw command_error(wrong_usage, fmt::format("--valid-for must be from 1h to {}d", ca_lifetime.count()));
  if (const auto able = secure::check_algorithms(); !able)
    throw command_error(failed, able.error().message, able.error().code);
  const cluster_setup setup(o);
  c.as_json ? print(setup.as_json()) : print_text(setup.as_report());
  return ok;
}

}  // namespace coterie::command
