package contract;

import static contract.Checks.also;
import static contract.Checks.check;
import static contract.Checks.limitation;
import static contract.Checks.need;
import static contract.Checks.use;
import static contract.Cluster.ALL;
import static contract.Cluster.a;
import static contract.Cluster.b;
import static contract.Cluster.host;
import static contract.Cluster.join;
import static contract.Cluster.neighbour;
import static contract.Tools.beside;
import static contract.Tools.drain;
import static contract.Tools.fails;
import static contract.Tools.failsToRun;
import static contract.Tools.nap;
import static contract.Tools.now;
import static contract.Tools.together;
import static java.time.Duration.ofMinutes;
import static java.time.Duration.ofSeconds;
import static support.Waiting.eventually;

import coterie.EntryProcessorResult;
import coterie.Result;
import java.util.HashMap;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.Supplier;
import java.util.stream.IntStream;

/** The checks of journals. */
final class JournalChecks {
  static final String GUIDE_JOURNAL = "com.mycompany.myplugin_myjournal";

  private JournalChecks() { }

  static void run() {
    check("every instance gets a journal in order", JournalChecks::guide);
    check("a journal's names and sizes have limits", JournalChecks::limits);
    check("a batch's result moves the journal cursor", JournalChecks::partialBatches);
    check("a journal processor returns its own value", JournalChecks::values);
    check("a journal entry arrives within a second", JournalChecks::latency);
    check("a journal batch returns after a crash", JournalChecks::crash);
    check("a shutdown hook keeps cursors and passivity", JournalChecks::exit);
    check("a new instance reads an expired journal", JournalChecks::retention);
    check("each machine has its own journal cursor", JournalChecks::defaultOptions);
  }

  // This follows Confluence's batch loop.
  private static void guide() throws Exception {
    need(b().journal(GUIDE_JOURNAL).count("default") == 0, "not empty");
    try (var early = join("down")) {
      early.journal(GUIDE_JOURNAL).count("default");
    }
    var writers = beside(() -> together(10, thread -> {
      for (int i = 0; i < 100; i++) {
        ALL.get(thread % 3).journal(GUIDE_JOURNAL).append("my_entry_type", "my_message");
        nap(10);
      }
    }));
    var joined = Child.spawn("read", "reads");
    writers.get();
    var returned = join("down");
    for (var one : List.of(a(), b(), returned)) {
      var seen = drain(one, GUIDE_JOURNAL);
      need(seen.size() == 1000 && IntStream.range(1, 1000)
          .allMatch(i -> seen.get(i).id() > seen.get(i - 1).id()
              && !seen.get(i).created().isBefore(seen.get(i - 1).created())),
          seen.size() + " entries, or out of order");
    }
    returned.close();
    need(joined.line().equals("1000") && drain(join("down"), GUIDE_JOURNAL).isEmpty(),
        "a new instance missed entries, or a cursor was lost");
  }

  private static void limits() {
    a().journal("a".repeat(255)).append("t".repeat(255), "\ud83d\ude00".repeat(2047));
    a().journal("limits").append("", "");
    for (var name : List.of("a".repeat(256), "A", "a-b", "a b", "")) {
      var code = fails(() -> a().journal(name).append("", ""));
      need(code.equals("bad_name"), "the name '" + name + "' gives " + code);
    }
    need(fails(() -> a().journal("limits").append("t".repeat(256), "")).equals("limit")
        && fails(() -> a().journal("limits").append("", "m".repeat(2048))).equals("limit"),
        "over the limit");
    a().journal("limits").setMaxMessageLength(1 << 20);
    a().journal("limits").append("", "m".repeat(1 << 20));
  }

  private static void partialBatches() {
    var journals = a().journals();
    var parts = a().journal("parts");
    var stalled = a().values().transaction().append("parts", "", "late");
    var ids = IntStream.range(0, 10).mapToObj(i -> parts.append("", "" + i)).toList();
    Supplier<Long> head = () -> parts.peek("default", 1).get(0).id();
    need(parts.peek("default", 3).equals(parts.peek("default", 3))
        && parts.count("default") == 10, "peek or count");
    need(journals.processEntries("parts", 4,
        batch -> batch.size() == 4 ? Result.partial(ids.get(1)) : null) == 2
        && head.get().equals(ids.get(2)), "partial");
    need(journals.processEntries("parts", 4, batch -> Result.failure(ids.get(4))) == 2
        && head.get().equals(ids.get(4)), "failure");
    var code = fails(() -> journals.processEntries("parts", 4, batch -> {
      throw new IllegalStateException();
    }));
    need(code.equals("IllegalStateException") && parts.count("default") == 6, "exception");
    parts.reset("default");
    need(parts.count("default") == 0 && b().journal("parts").count("default") == 10,
        "reset");
    stalled.commit();
    need(drain(a(), "parts").size() == 1, "a late commit was skipped");
  }

  private static void values() {
    var journals = a().journals();
    var ids = IntStream.range(0, 4).mapToObj(i -> a().journal("values").append("", "")).toList();
    var results = List.of(EntryProcessorResult.partial("3 left", ids.get(0)),
        EntryProcessorResult.failure("2 left", ids.get(2)), EntryProcessorResult.success("0 left"));
    for (var result : results) {
      var returned = journals.processEntriesAs("values", 9, batch -> result);
      need(returned.equals(Optional.of(a().journal("values").count("default") + " left")),
          returned + " is returned for " + result.value());
    }
    need(journals.processEntriesAs("values", 9, batch -> results.get(2)).isEmpty(),
        "the processor is called without entries");
  }

  private static void latency() throws Exception {
    var arrived = new ConcurrentHashMap<Long, Long>();
    var sent = new HashMap<Long, Long>();
    use(b().journal("index").process("lucene", 100, entries -> {
      entries.forEach(entry -> arrived.put(entry.id(), now()));
      return Result.done();
    }));
    for (int i = 0; i < 200; i++) {
      sent.put(a().journal("index").append("page", ""), now());
      nap(5);
    }
    eventually(arrived::size, count -> count == 200);
    need(sent.keySet().stream().filter(id -> arrived.get(id) - sent.get(id) > 1000).count() <= 2,
        "over 1 s");
  }

  private static void crash() throws Exception {
    a().journal("crash").append("", "x");
    Child.spawn("crash", "crashes").process().waitFor();
    var journals = join("crashes").journals();
    need(journals.processEntries("crash", "default", 9, ofSeconds(9), batch -> Result.done()) == 1,
        "not delivered again after a crash");
  }

  private static void exit() throws Exception {
    for (int i = 0; i < 5; i++) {
      a().journal("exit").append("", "");
    }
    var child = Child.spawn("exit", "exits");
    child.send("TERM");
    var again = child.line();
    also(again.equals("0"),
        "in the application's shutdown hook, " + again + " of 5 finished entries come again");
    also(child.line().equals("false"), "a passive instance gets a lock in its shutdown hook");
  }

  private static void retention() throws Exception {
    var journal = a().journal("short");
    journal.setRetention(ofSeconds(1));
    b().journal("short").count("default");
    journal.append("", "old");
    eventually(ofSeconds(62), () -> journal.read(0, 9).entries(), List::isEmpty);
    journal.setRetention(ofMinutes(9));
    journal.append("", "new");
    for (var fresh : List.of(join("fresh"), host(1))) {
      var code = failsToRun(() -> need(drain(fresh, "short").size() == 1, ""));
      also(code.isEmpty(), "after an expiry, a new instance fails with " + code);
    }
  }

  private static void defaultOptions() {
    for (int i = 0; i < 10; i++) {
      a().journal("plain").append("", "");
    }
    var counts = IntStream.of(0, 1, 2, 0).mapToObj(i -> drain(host(i), "plain").size()).toList();
    need(counts.equals(List.of(10, 10, 10, 0)),
        "instances with default options get " + counts + " of 10 journal entries");
    limitation(drain(neighbour(), "plain").size() == 10, "two clients on one machine are one"
        + " instance unless they are named, so they get 10 and 0 of 10 journal entries");
  }
}
