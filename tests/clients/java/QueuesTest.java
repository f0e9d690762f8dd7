package coterie;

import static org.junit.jupiter.api.Assertions.assertArrayEquals;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;
import static support.Waiting.eventually;

import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.atomic.AtomicInteger;
import org.junit.jupiter.api.Test;

/** Queue options, handlers and deliveries, beyond the conformance scenarios. */
final class QueuesTest extends Fixture {
  private static final String TRACE = "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01";
  private static final Duration SOON = Duration.ofMillis(10);

  private final WorkQueue mockQueue = plain.queue("q");

  @Test
  void retryCountsAnAttemptAndRequeueDoesNot() throws Exception {
    var results =
        List.of(Result.retry("1"), Result.retry("2", SOON), Result.requeue(), Result.reject("no"));
    var queue = a.queue("attempts");
    queue.configure(new QueueOptions().attempts(9).backoff(SOON, LONG));
    long id = queue.add("entry");
    var attempts = new LinkedBlockingQueue<Integer>();
    queue.work(1, work -> {
      attempts.add(work.entry().attempt());
      return results.get(attempts.size() - 1);
    });
    eventually(() -> queue.deadLetters().map(WorkQueue.Entry::id).toList(),
        all -> all.contains(id));
    assertEquals(List.of(1, 2, 3, 3), List.copyOf(attempts));
  }

  @Test
  void optionsLimitAQueueAndItsDeduplicationWindow() throws Exception {
    var queue = a.queue("limited");
    queue.configure(new QueueOptions().maxEntries(2).maxBytes(1000).dedupWindow(SOON));
    isFullFor("limited", "x".repeat(2000));
    long first = queue.add(new QueueItem("entry").idempotencyKey("k"));
    eventually(() -> queue.add(new QueueItem("entry").idempotencyKey("k")),
        id -> id != first);
    isFullFor("limited", "third");
  }

  @Test
  void invalidOptionsAndFiltersAreRefused() {
    var cut = new QueueOptions().backoff(Duration.ofDays(1), Duration.ofHours(1));
    fails("bad_argument", () -> a.queue("invalid").configure(cut));
    var past = new QueueItem("m").notBefore(Instant.MIN);
    assertThrows(IllegalArgumentException.class, () -> past.notBefore(Instant.MAX));
    // A missing condition must not select the whole queue.
    assertThrows(NullPointerException.class, () -> new EntryFilter().group(null));
    assertThrows(IllegalArgumentException.class, () -> new EntryFilter().states());
  }

  @Test
  void unencodableEntryDoesNotFailTheAddsAroundIt() throws Exception {
    var queue = a.queue("unencodable");
    var adds = together(a, () -> {
      var before = List.of(queue.addAsync("a"), queue.addAsync("b"));
      assertThrows(IllegalArgumentException.class, () -> queue.addAsync("\ud800"));
      return List.of(before.get(0), before.get(1), queue.addAsync("c"));
    });
    assertEquals(List.of(done(adds.get(0)), done(adds.get(1)), done(adds.get(2))),
        queue.entries().map(status -> status.entry().id()).toList());
  }

  @Test
  void deadLettersAreListedRetriedAndRemoved() throws Exception {
    var queue = a.queue("q");
    queue.configure(new QueueOptions().attempts(2).backoff(SOON, LONG));
    queue.add(new QueueItem("good").idempotencyKey(ODD));
    var ids = queue.addAll(List.of(new QueueItem("throws"), new QueueItem("bad").priority(9)));
    var calls = new AtomicInteger();
    try (var worker = b.queue("q").work(2, work -> {
      calls.incrementAndGet();
      assertTrue(work.entry().fence() > 0);
      if (work.message().equals("throws")) {
        throw new IllegalStateException("half \ud83d");
      }
      return work.message().equals("good") ? Result.done() : Result.reject("no");
    })) {
      eventually(() -> queue.deadLetters().count(), count -> count == 2);
      eventually(() -> queue.info().get(), info -> info.active() == 0);
    }
    assertEquals(4, calls.get());
    var info = queue.info().orElseThrow();
    assertEquals(List.of(0L, 0L, 2L), List.of(info.ready(), info.active(), info.dead()));
    assertTrue(queue.deadLetters().anyMatch(entry -> entry.error().equals(Optional.of("no"))));
    assertTrue(queue.retry(ids.get(0)) && queue.remove(ids.get(1)) && !queue.remove(ids.get(1)));
    assertTrue(queue.entry(ids.get(0)).orElseThrow().readyAt().isPresent());
    assertTrue(a.queues().stream().anyMatch(one -> one.name().equals("q") && one.length() == 1));
  }

  @Test
  void handlerThatOutlastsTheDrainIsInterruptedAndRequeued() throws Exception {
    var queue = a.queue("closing");
    queue.add("one");
    var began = new LinkedBlockingQueue<WorkQueue.Work>();
    try (var hasty = builder("b").drain(Duration.ofMillis(500)).connect()) {
      hasty.queue("closing").work(1, work -> {
        began.add(work);
        Thread.sleep(LONG.toMillis());
        return Result.done();
      });
      eventually(() -> !began.isEmpty());
    }
    var first = next(began);
    assertTrue(first.stop().isSet());
    b.queue("closing").work(1, work -> Result.done("" + began.add(work)));
    assertEquals(first.entry().attempt(), next(began).entry().attempt());
  }

  @Test
  void constructedWorkItemIsUsableButIsNoDelivery() {
    var work = constructed("", "ff");
    work.progress("ignored");
    assertArrayEquals(new byte[] {'f', 'f'}, work.bytes());
    assertEquals(Optional.empty(), work.traceparent());
    assertThrows(IllegalArgumentException.class, () -> plain.values().transaction().complete(work));
  }

  @Test
  void bytesThatAreTextAreSentAsText() throws Exception {
    beside(() -> mockQueue.add(QueueItem.ofBytes(new byte[] {'m'}).traceparent(TRACE)));
    var add = mock.next();
    assertEquals(List.of(Map.of("message", "m", "traceparent", TRACE)), add.json().list("entries"));
    add.answer("{'ids':[1]}");
  }

  @Test
  void waitAcceptsAnyTimeoutAndCanBeInterrupted() throws Exception {
    var status = beside(() -> mockQueue.wait(1, Duration.ofSeconds(Long.MAX_VALUE)));
    var poll = mock.next();
    assertEquals("5000", poll.option("wait_ms"));
    poll.answer("{'state':'completed','result_hex':'ff'}");
    assertArrayEquals(new byte[] {-1}, done(status).resultBytes().orElseThrow());
    Thread.currentThread().interrupt();
    assertThrows(InterruptedException.class, () -> mockQueue.wait(1, LONG));
  }

  @Test
  void transactionKeepsItsOneDeliveryAndCopiesItsItems() throws Exception {
    var works = deliver(2);
    var item = new QueueItem("m");
    var transaction = plain.values().transaction().enqueue("next", item)
        .complete(works.get(0), "r").ifCurrent(works.get(0));
    item.group("later");
    assertThrows(IllegalArgumentException.class, () -> transaction.complete(works.get(1)));
    beside(transaction::commit);
    var body = mock.next().json();
    assertEquals(List.of(Map.of("queue", "next", "message", "m")), body.list("enqueue"));
    assertEquals(Map.of("queue", "q", "id", 7L, "fence", "1", "complete", true, "result_hex", "72"),
        body.object("delivery").asMap());
  }

  @Test
  void onlyAWellFormedNoticeIsParsed() {
    var notice = "{'queue':'q','id':17,'cause':'lost','attempt':3,'group':'g','error':'e','new':1}";
    assertEquals(new FailureNotice("q", 17, "lost", 3, "g", "e"),
        FailureNotice.of(constructed("coterie.failure", notice)));
    fails("bad_argument", () -> FailureNotice.of(constructed("mail", notice)));
    for (var message : List.of("", "[]", "{}", notice.replace("17", "'x'"))) {
      fails("bad_argument", () -> FailureNotice.of(constructed("coterie.failure", message)));
    }
  }

  private static WorkQueue.Work constructed(String type, String message) {
    return new WorkQueue.Work(new WorkQueue.Entry(1, Instant.EPOCH, type,
        message.replace('\'', '"'), Optional.empty(), Optional.empty(), 4, 1, 1, Optional.empty()),
        null);
  }

  // An add waits for room until its timeout. On a slow machine, it may time out in another way.
  private static void isFullFor(String queue, String message) throws Exception {
    try (var hasty = builder("a").timeout(Duration.ofSeconds(1)).connect()) {
      eventually(() -> assertThrows(CoterieException.class, () -> hasty.queue(queue).add(message))
          .code(), "limit"::equals);
    }
  }

  /** Starts a worker, and returns deliveries whose handlers run until they are stopped. */
  private List<WorkQueue.Work> deliver(int count) throws Exception {
    var started = new LinkedBlockingQueue<WorkQueue.Work>();
    beside(() -> mockQueue.work(count, work -> {
      started.add(work);
      work.stop().await();
      return Result.done();
    }));
    var stream = mock.next().stream("'type':'ready','ticket':'w.0'");
    var all = new ArrayList<WorkQueue.Work>();
    for (int fence = 1; fence <= count; fence++) {
      stream.say("'type':'work','ticket':'w." + fence + "','entry':{'id':7,'fence':'" + fence
          + "','created':'" + Instant.EPOCH + "'}");
      all.add(next(started));
    }
    return all;
  }
}
