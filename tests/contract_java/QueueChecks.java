package contract;

import static contract.Checks.check;
import static contract.Checks.need;
import static contract.Checks.use;
import static contract.Cluster.ALL;
import static contract.Cluster.a;
import static contract.Cluster.b;
import static contract.Cluster.impatient;
import static contract.Cluster.metrics;
import static contract.Tools.fails;
import static contract.Tools.now;
import static java.time.Duration.ofMillis;
import static java.time.Duration.ofSeconds;
import static support.Waiting.eventually;

import coterie.QueueItem;
import coterie.QueueOptions;
import coterie.Result;
import java.util.List;
import java.util.concurrent.CopyOnWriteArrayList;

/** The checks of work queues. */
final class QueueChecks {
  private QueueChecks() { }

  static void run() {
    check("a queue delays, deduplicates and retries", QueueChecks::retries);
    check("a queue keeps a group's order and its limit", QueueChecks::groups);
  }

  private static void retries() throws Exception {
    var queue = a().queue("mail");
    var times = new CopyOnWriteArrayList<Long>();
    queue.configure(new QueueOptions().attempts(3).backoff(ofMillis(300), ofSeconds(9)));
    long began = now();
    long id = queue.add(new QueueItem("x").idempotencyKey("k").delay(ofMillis(500)));
    need(b().queue("mail").add(new QueueItem("x").idempotencyKey("k")) == id
        && queue.info().get().length() == 1, "a duplicate");
    use(b().queue("mail").work(1, work -> {
      times.add(now());
      return times.size() > 3 ? Result.done() : Result.retry("refused");
    }));
    eventually(() -> queue.info().get(), info -> info.dead() == 1);
    need(times.get(0) - began >= 500
        && times.get(2) - times.get(1) > times.get(1) - times.get(0), "times " + times);
    need(queue.deadLetters().findFirst().get().error().get().equals("refused"), "no dead letter");
    eventually(() -> metrics(0), text -> text.contains("queue=\"mail\""));
    need(queue.retry(id), "the dead letter cannot be retried");
    eventually(() -> times, all -> all.size() == 4);
  }

  private static void groups() throws Exception {
    var done = new CopyOnWriteArrayList<String>();
    for (var message : List.of("a1", "a2", "b1", "a3")) {
      a().queue("groups").add(new QueueItem(message).group(message.substring(0, 1)));
    }
    for (var one : ALL) {
      use(one.queue("groups").work(4,
          work -> work.message().equals("a1") && work.entry().attempt() == 1
              ? Result.retry("", ofMillis(500)) : Result.done("" + done.add(work.message()))));
    }
    eventually(() -> done, List.of("b1", "a1", "a2", "a3")::equals);
    var full = impatient().queue("full");
    full.configure(new QueueOptions().maxEntries(1));
    full.add("1");
    need(fails(() -> full.add("2")).equals("limit"), "a full queue accepts");
  }
}
