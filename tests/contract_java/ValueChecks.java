package contract;

import static contract.Checks.check;
import static contract.Checks.need;
import static contract.Checks.use;
import static contract.Cluster.ALL;
import static contract.Cluster.a;
import static contract.Cluster.b;
import static contract.Cluster.c;
import static contract.Tools.fails;
import static contract.Tools.now;
import static contract.Tools.until;
import static java.time.Duration.ofSeconds;

import coterie.Value;
import coterie.ValueEvent;
import coterie.WriteOptions;
import java.util.ArrayList;
import java.util.Collections;
import java.util.concurrent.CopyOnWriteArrayList;

/** The checks of the key-value store. */
final class ValueChecks {
  private ValueChecks() { }

  static void run() {
    check("values are linearizable, expire and change atomically", ValueChecks::changes);
    check("large values and consistent listings work", ValueChecks::room);
  }

  private static void changes() throws Exception {
    var values = a().values();
    var events = new CopyOnWriteArrayList<ValueEvent>();
    use(b().values().watch("k/").listen(events::add));
    for (int i = 0; i < 100; i++) {
      long revision = values.put("n", "" + i);
      need(ALL.get(i % 3).values().get("n").get().revision() == revision
          && !values.compareAndPut("n", revision - 1, "old"), "not linearizable");
    }
    long began = now();
    values.put("k/ttl", "", new WriteOptions().ttl(ofSeconds(1)));
    need(until(4000, () -> c().values().get("k/ttl").isEmpty()) && now() - began >= 1000, "TTL");
    need(until(2000,
        () -> events.stream().filter(one -> one.kind() == ValueEvent.Kind.REMOVED).count() == 1),
        "not notified once");
    need(fails(values.transaction().ifRevision("n", 0).put("t/a", "")::commit)
        .equals("other_revision") && values.get("t/a").isEmpty(), "half a transaction");
    values.transaction().put("t/a", "").put("t/b", "").commit();
    need(values.list("t/").map(Value::revision).distinct().count() == 1
        && values.transaction().removePrefix("t/").commit().result() == 2, "one revision");
  }

  private static void room() {
    var values = a().values();
    values.put("large", new byte[1 << 20]);
    need(b().values().get("large").get().bytes().length == 1 << 20, "1 MiB");
    for (int i = 1; i <= 3; i++) {
      var transaction = values.transaction();
      for (int k = 0; k < 900; k++) {
        transaction.put("p/" + (i * 1000 + k), "old");
      }
      transaction.commit();
    }
    var seen = new ArrayList<String>();
    values.snapshot("p/").forEach(one -> {
      if (seen.isEmpty()) {
        values.transaction().put("p/1000", "new").put("p/3899", "new").remove("p/3898").commit();
      }
      seen.add(one.text());
    });
    need(seen.equals(Collections.nCopies(2700, "old")), "the pages of a list mix revisions");
  }
}
