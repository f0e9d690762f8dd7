// The main function of every Catch2 executable, compiled once. A failure keeps the temporary directories.
#define CATCH_CONFIG_RUNNER
#if !__has_include(<catch2/catch_all.hpp>)
#define CATCH_CONFIG_DEFAULT_REPORTER "log_keeper"
#endif
#include "catch.hpp"
#include "temporary_directory.hpp"

#if CATCH_VERSION_MAJOR >= 3
#include <catch2/reporters/catch_reporter_event_listener.hpp>
#include <catch2/reporters/catch_reporter_registrars.hpp>

struct log_keeper : Catch::EventListenerBase {
  using EventListenerBase::EventListenerBase;
  void assertionEnded(const Catch::AssertionStats& stats) override {
    if (!stats.assertionResult.isOk()) coterie::test::temporary_directory::keep_all();
  }
};
CATCH_REGISTER_LISTENER(log_keeper)
#else
// In version 2, a listener would slow down every assertion that passes.
struct log_keeper : Catch::ConsoleReporter {
  using ConsoleReporter::ConsoleReporter;
  bool assertionEnded(const Catch::AssertionStats& stats) override {
    if (!stats.assertionResult.isOk()) coterie::test::temporary_directory::keep_all();
    return ConsoleReporter::assertionEnded(stats);
  }
};
CATCH_REGISTER_REPORTER("log_keeper", log_keeper)
#endif

int main(int argc, char** argv) { return Catch::Session().run(argc, argv); }
