package coterie;

import static coterie.Kit.LONG;
import static coterie.Kit.beside;
import static coterie.Kit.done;
import static coterie.Kit.fails;
import static coterie.Kit.holds;
import static coterie.Kit.next;
import static coterie.Kit.same;
import static coterie.Kit.test;
import static coterie.Protocol.results;
import static coterie.Protocol.scripted;

import java.time.Duration;
import java.time.Instant;
import java.time.temporal.ChronoUnit;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.stream.IntStream;
import java.util.stream.Stream;

/** The queue behavior that the conformance scenarios cannot show, against a scripted node. */
final class Queues {
  private static final String TRACE = "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01";

  interface Script {
    void run(Mock node, Coterie client, WorkQueue queue) throws Exception;
  }

  private Queues() { }

  static void run() {
    compatibility();
    times();
    calls();
    deliveries();
    outcomes();
  }

  private static void withoutSession(String what, Script script) {
    test(what, () -> {
      try (var node = new Mock(); var client = Coterie.builder().addresses(node.path.toString())
          .sessions(false).timeout(LONG).drain(Duration.ofMillis(200)).connect()) {
        script.run(node, client, client.queue("q"));
      }
    });
  }

  private static void compatibility() {
    test("released records keep their components, on which record patterns depend", () ->
        same(Stream.of(WorkQueue.Entry.class, WorkQueue.Work.class, WorkQueue.Info.class,
            Transaction.Done.class).map(type -> type.getRecordComponents().length).toList(),
            List.of(10, 2, 7, 2)));
    withoutSession("a constructed work item is usable, but is no delivery", (node, c, q) -> {
      var work = new WorkQueue.Work(new WorkQueue.Entry(1, Instant.EPOCH, "", "ff",
          Optional.empty(), Optional.empty(), 4, 1, 1, Optional.empty()), null);
      work.progress("ignored");
      same(work.bytes(), new byte[] {'f', 'f'});
      same(work.traceparent(), Optional.empty());
      fails(IllegalArgumentException.class, () -> c.values().transaction().complete(work));
    });
    withoutSession("text and a shared trace context need no new fields", (node, c, q) -> {
      var item = QueueItem.ofBytes(new byte[] {'m'}).traceparent(TRACE);
      for (int i = 0; i < 2; i++) {
        beside(() -> q.add(item));
        var add = node.next();
        same(add.header("Traceparent"), TRACE);
        same(add.json().list("entries"), List.of(Map.of("message", "m")));
        add.answer("{'ids':[1]}");
      }
    });
    withoutSession("a missing feature is reported, and is not a missing entry", (node, c, q) -> {
      var lookup = beside(() -> fails("unavailable", () -> q.entry(1)));
      node.next().refuse(404, "not_found", "no", "", "there is no such route");
      holds(done(lookup).getMessage().contains("upgrade all nodes"));
      var purge = beside(() -> fails("unavailable", q::purge));
      node.next().refuse(503, "unavailable", "safe", "",
          "this operation is unavailable until all nodes run a version that supports it");
      done(purge);
    });
  }

  private static void times() {
    var time = Instant.now().plus(Duration.ofDays(1)).truncatedTo(ChronoUnit.SECONDS);
    var item = new QueueItem("m").delay(LONG).notBefore(time.minusNanos(1));
    var absolute = List.of(Map.of("message", "m", "not_before", time.toString()));
    withoutSession("an absolute time becomes a delay only while it is refused", (node, c, q) -> {
      var add = beside(() -> List.of(q.add(item), q.addAll(List.of(item)).get(0)));
      var first = node.next();
      same(first.json().list("entries"), absolute);
      first.refuse(400, "bad_argument", "no", "", "unknown parameter or field not_before");
      for (int id = 1; id <= 2; id++) {
        var delayed = node.next();
        long delay = delayed.json().objects("entries", entry -> entry.number("delay_ms")).get(0);
        holds(!Instant.now().plusMillis(delay).isBefore(time) && delay <= 86_400_000);
        delayed.answer("{'ids':[" + id + "]}");
      }
      same(done(add), List.of(1L, 2L));
      Kit.checkFallbacks(c);
      beside(() -> q.add(item));
      same(node.next().json().list("entries"), absolute);
    });
    withoutSession("a transaction sends a delay to an older cluster", (node, c, q) -> {
      var past = new QueueItem("m").notBefore(Instant.MIN);
      var commit = beside(c.values().transaction().enqueue("q", past)::commit);
      var first = node.next();
      holds(first.body().contains("not_before"));
      first.refuse(404, "not_found", "no", "");
      var second = node.next();
      same(second.json().list("enqueue"),
          List.of(Map.of("queue", "q", "message", "m", "delay_ms", 0L)));
      second.answer("{'revision':3}");
      same(done(commit).revision(), 3L);
      fails(IllegalArgumentException.class, () -> past.notBefore(Instant.MAX));
    });
    withoutSession("a maximum that would cut the backoff is refused", (node, c, q) -> {
      var cut = new QueueOptions().backoff(Duration.ofDays(1), Duration.ofHours(1));
      fails("bad_argument", () -> q.configure(cut));
    });
  }

  private static void calls() {
    withoutSession("a bulk change continues after an empty page", (node, c, q) -> {
      var count = beside(q::purge);
      node.next().answer("{'count':2,'next':'0-9'}");
      node.next().answer("{'count':0,'next':'0-5'}");
      var last = node.next();
      holds(last.head().contains("after=0-5"));
      last.answer("{'count':3,'next':null}");
      same(done(count), 5L);
    });
    test("a missing condition does not select the whole queue", () -> {
      fails(NullPointerException.class, () -> new EntryFilter().group(null));
      fails(IllegalArgumentException.class, () -> new EntryFilter().states());
    });
    withoutSession("wait polls again after a failure, and can be interrupted", (node, c, q) -> {
      var status = beside(() -> q.wait(1, Duration.ofSeconds(Long.MAX_VALUE)));
      node.next().answer("{'state':'active'}");
      node.next().cut();
      var poll = node.next();
      same(poll.option("wait_ms"), "5000");
      poll.answer("{'state':'completed','result_hex':'ff'}");
      same(done(status).resultBytes().orElseThrow(), new byte[] {-1});
      Thread.currentThread().interrupt();
      fails(InterruptedException.class, () -> q.wait(1, LONG));
    });
  }

  /** Starts a worker, and returns deliveries whose handlers run until the client is closed. */
  private static List<WorkQueue.Work> deliver(Mock node, WorkQueue queue, int count)
      throws Exception {
    var started = new LinkedBlockingQueue<WorkQueue.Work>();
    beside(() -> queue.work(count, work -> {
      started.add(work);
      new CountDownLatch(1).await();
      return Result.done();
    }));
    var stream = node.next().stream("'type':'ready','ticket':'w.0'");
    var all = new ArrayList<WorkQueue.Work>();
    for (int fence = 1; fence <= count; fence++) {
      stream.say("'type':'work','ticket':'w." + fence + "','entry':{'id':7,'fence':'" + fence
          + "','created':'" + Instant.EPOCH + "'}");
      all.add(next(started));
    }
    return all;
  }

  private static void deliveries() {
    withoutSession("progress keeps the latest text, and resends it if it fails", (node, c, q) -> {
      var work = deliver(node, q, 1).get(0);
      IntStream.rangeClosed(1, 1000).forEach(step -> work.progress("step " + step));
      for (var expected : List.of("step 1", "step 1000", "step 1000")) {
        var report = node.next();
        same(report.body(), expected);
        report.refuse(503, "no_quorum", "safe", "");
      }
      node.close();
    });
    withoutSession("a transaction keeps its one delivery and copies its items", (node, c, q) -> {
      var works = deliver(node, q, 2);
      var item = new QueueItem("m");
      var transaction = c.values().transaction().enqueue("next", item)
          .complete(works.get(0), "r").ifCurrent(works.get(0));
      item.group("later");
      fails(IllegalArgumentException.class, () -> transaction.complete(works.get(1)));
      beside(transaction::commit);
      var body = node.next().json();
      same(body.list("enqueue"), List.of(Map.of("queue", "next", "message", "m")));
      same(body.object("delivery").asMap(),
          Map.of("queue", "q", "id", 7L, "fence", "1", "complete", true, "result_hex", "72"));
      node.close();
    });
  }

  private static void outcomes() {
    scripted("large and unencodable results are sent in batches that fit", (mock, c) -> {
      int count = 36;
      var result = Result.done("\ud800" + "\0".repeat(1 << 20));
      var handled = new CountDownLatch(count);
      beside(() -> c.queue("q").work(1, work -> {
        handled.countDown();
        return result;
      }));
      mock.expect("PUT", "session/queues").commit(2, "{}");
      mock.deliver(IntStream.range(0, count).mapToObj(i -> "t" + i).toArray(String[]::new));
      Kit.eventually(() -> handled.getCount() == 0);
      var sizes = new ArrayList<Integer>();
      while (sizes.size() < count) {
        var batch = mock.expect("POST", "session/entries");
        batch.commit(3 + sizes.size(), "{}");
        holds(batch.first().body().length() < 4 << 20);
        sizes.addAll(batch.first().json().objects("results", j -> j.bytes("message").length));
      }
      same(sizes, Collections.nCopies(count, 65_537));
    });
    scripted("a stopped entry that waits for a slot is requeued at once", (mock, c) -> {
      var stops = new LinkedBlockingQueue<Signal>();
      beside(() -> c.queue("q").work(1, work -> {
        stops.add(work.stop());
        work.stop().await();
        return Result.done();
      }));
      mock.expect("PUT", "session/queues").commit(2, "{}");
      mock.deliver("running", "waiting", "stopped");
      var stop = next(stops);
      mock.setState(3, "'stop':['stopped']");
      var report = mock.expect("POST", "session/entries");
      same(results(report), List.of("stopped requeue"));
      holds(!stop.isSet());
      mock.ended.add(report.session());
    });
  }
}
