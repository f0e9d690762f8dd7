// The options of `coterie init`.
#include "words/grammar.hpp"

namespace coterie::command {

namespace {

class init_words : word_group {
 public:
  explicit init_words(grammar& g) : word_group(g) {
    auto* init = add(&app, "init", "Generate the configuration, keys and certificates for a cluster's machines",
                     [this] { return init_machines(c, options_); });
    init->add_option("MACHINES", options_.machines,
                     "The machines to add, each as [NAME=]HOST[:PORT]. HOST is an IP address or a host name. The "
                     "default port is 7400, and the default name is the first part of the host name, or else node1, "
                     "node2 and so on")
        ->delimiter(',');
    init->add_option("--dir", options_.directory, "Keep the generated files in this directory")
        ->type_name("DIR")
        ->check(not_empty())
        ->capture_default_str();
    init->add_option("--api-port", options_.api_port, "Serve the HTTP API of the new machines on this port")
        ->check(CLI::Range(1, 65'535))
        ->capture_default_str();
    init->add_option("--api-names", options_.api_names,
                     "Let clients also reach the new machines under these host names or IP addresses, e.g. that of a "
                     "load balancer")
        ->type_name("HOST,...")
        ->delimiter(',')
        ->allow_extra_args(false);
    init->add_flag("--renew", options_.renew, "Issue new certificates for all machines, and keep their keys");
    add_duration(
        init, "--valid-for", [this](ms d) { options_.valid_for = d; },
        "Let new certificates expire after this duration [default: 730d]");
  }

 private:
  init_options options_;
};

}  // namespace

void add_init_words(grammar& g) {
  g.groups.push_back(std::make_shared<init_words>(g));
  g.add_note("init",
             "This command writes a directory for each machine, with a script that installs its files and starts the "
             "packaged service, and the file client.env for applications. It contacts no machine, and prints the next "
             "steps.");
  g.add_note(
      "init",
      "The machines of the first run are the seeds of the cluster. Run the command again to add machines or to renew "
      "certificates. It never replaces a key, a token or a configuration file, but generates a missing token or node "
      "key again. After a key rotation, "
      "copy the current key to cluster.key in the directory, and run the command again to update the scripts.");
  g.add_example("init", "coterie init 10.0.0.1 10.0.0.2 10.0.0.3");
  g.add_example("init", "coterie init spare=db4.example.org");
  g.add_example("init", "coterie init --renew");
}

}  // namespace coterie::command
