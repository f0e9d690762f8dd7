// The commands and options for what runs or looks at a node on this machine.
#include <fmt/format.h>

#include "connection/remote.hpp"
#include "doctor/doctor.hpp"
#include "doctor/support.hpp"
#include "words/grammar.hpp"

namespace coterie::command {

namespace {

class node_words : word_group {
 public:
  explicit node_words(grammar& g) : word_group(g) { nodes(); }

 private:
  void nodes() {
    auto* r = add(&app, "run", "Run a node in the foreground until it receives SIGTERM or SIGINT", [this] {
      if (!c.node.empty())
        run_.warnings.emplace_back(
            "coterie run ignores --node, which chooses the node that a command connects to: to name this node, use "
            "--name");
      return run(c, said_to(run_command_));
    });
    add_settings(r, run_);
    run_command_ = r;
    config_command_ = add(&app, "config", "Validate a node's settings, and show each value and its source",
                          [this] { return sample_ ? show_sample() : show_config(c, said_to(config_command_)); });
    add_settings(config_command_, run_);
    config_command_->add_flag("--sample", sample_, "Print a sample configuration file that describes every setting");
    doctor_command_ = add(&app, "doctor", "Check the disk, clock, resource limits, ports and seeds, and suggest fixes",
                          [this] { return doctor(c, said_to(doctor_command_)); });
    add_settings(doctor_command_, run_);
    debug_command_ =
        add(&app, "debug", "Create an archive of a node's diagnostics for a bug report; secrets are left out",
            [this] { return pack_for_support(c, said_to(debug_command_), text_); });
    debug_command_->add_option("FILE", text_, "The archive to create [default: coterie-NODE-TIME.tar.gz]");
    add_settings(debug_command_, run_);
    debug_command_->get_option("--seeds")->allow_extra_args(false);  // what follows is FILE
    auto* a = add(&app, "attach", "Keep a managed node running for a process; the client libraries use this command",
                  [this] { return text_.empty() ? attach(c) : run_managed(c, text_); });
    a->add_option("--managed-node", text_, "Be the node of this directory; only the command itself passes this option")
        ->type_name("DIR");
    add(&app, "stop", "Stop a managed node that no process uses any more, and wait until it has exited",
        [this] { return stop_managed(c); });
    auto* b = add(&app, "dashboard", "Open the dashboard of a node on this machine in a browser, and print its address",
                  [this] { return dashboard(c, port_, !no_browser_); });
    b->add_option("--port", port_, "Listen on this port of 127.0.0.1 [default: a free port]")->type_name("PORT");
    b->add_flag("--no-browser", no_browser_, "Only print the address");
    auto* d = add(&app, "dev", "Start a local demo cluster that exercises a job, a lock, a journal and a cache",
                  [this] { return dev(c, dev_); });
    d->add_option("--nodes", dev_.nodes, "Start this many nodes")->check(CLI::Range(1, 9))->capture_default_str();
    d->add_option("--data", dev_.data,
                  "Keep the nodes' data in this directory [default: a temporary directory, removed on exit]")
        ->type_name("DIR");
    d->add_flag("--once", dev_.once,
                "Run as a smoke test: exit with status 0 as soon as the job, lock, journal and cache demos have worked "
                "across nodes, or fail after 60 seconds");
  }

  const run_options& said_to(const CLI::App* command) {
    if (is_remote())
      throw command_error(wrong_usage, fmt::format("{} works only on this machine, but --cluster-key connects to a "
                                                   "remote node: to set a node's own key file, use --key FILE",
                                                   command->get_name()));
    for (const auto* o : own_options(*command))
      if (o->count() > 0 && o->get_name().starts_with("--")) run_.given.push_back(o->get_name().substr(2));
    return run_;
  }

  run_options run_;
  CLI::App *run_command_ = nullptr, *config_command_ = nullptr, *doctor_command_ = nullptr, *debug_command_ = nullptr;
  dev_options dev_;
  std::string text_;
  std::uint16_t port_ = 0;
  bool sample_ = false, no_browser_ = false;
};

}  // namespace

void add_node_words(grammar& g) {
  g.groups.push_back(std::make_shared<node_words>(g));
  g.add_note("run",
             "SIGHUP reloads the log level and the runners from the configuration file. The first example starts a "
             "single-node cluster. The second starts one of three nodes, with a key from 'coterie key generate'.");
  g.add_example("run", "coterie run --bootstrap single --data ~/coterie");
  g.add_example("run",
                "coterie run --seeds 10.0.0.1,10.0.0.2,10.0.0.3 --bind 10.0.0.1 --data ~/data --key cluster.key");
  g.add_note("config",
             "Without options, this command shows the settings of the running node. With the options of 'coterie run', "
             "it validates them and shows the resulting settings without starting a node. The values of runners' "
             "environment variables are never shown.");
  g.add_example("config", "coterie config --config /etc/coterie/coterie.toml");
  g.add_note("doctor",
             "Without options, this command checks the running node. With the options of 'coterie run', it checks that "
             "configuration. It connects to the seeds, but changes nothing. It lists problems first, and ends with a "
             "summary. The exit status is 1 if a check fails.");
  g.add_example("doctor", "coterie doctor --config /etc/coterie/coterie.toml");
  g.add_note("stop",
             "The node stops gracefully, without waiting for its linger time. The command also succeeds if the node in "
             "the given data directory has already stopped. It times out while a process uses the node.");
  g.add_example("stop", "coterie --node /var/lib/shop/node --timeout 60s stop");
  g.add_note("dashboard",
             "The node needs no --api listener and no token. The address works until you stop the command, and gives "
             "your own rights on the node to anyone on this machine who knows it.");
  g.add_example("dashboard", "coterie dashboard --no-browser --port 7420");
  g.add_note("debug",
             "If the node hangs or is not running, pass its data directory with --node, or its configuration file with "
             "--config.");
  g.add_example("debug", "coterie debug --node /var/lib/coterie");
}

}  // namespace coterie::command
