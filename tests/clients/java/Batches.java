package coterie;

import static coterie.Kit.LONG;
import static coterie.Kit.beside;
import static coterie.Kit.done;
import static coterie.Kit.eventually;
import static coterie.Kit.holds;
import static coterie.Kit.order;
import static coterie.Kit.same;
import static coterie.Kit.test;

import coterie.internal.transport.Address;
import coterie.internal.transport.Transport;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.Future;
import java.util.concurrent.FutureTask;
import java.util.concurrent.Semaphore;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.locks.LockSupport;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import java.util.stream.Stream;

/** Concurrent adds share requests, and each caller keeps its own outcome. */
final class Batches {
  private static final String TRACE = "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01";

  interface Script {
    void run(SessionMock mock, Callers callers) throws Exception;
  }

  /** A client whose I/O thread the test blocks, so that calls arrive together and in order. */
  static final class Callers implements AutoCloseable {
    private final Coterie cluster;
    private final Transport transport;
    private final WorkQueue queue;
    private final List<Future<Object>> calls = new ArrayList<>();

    Callers(Path node, String name, Duration timeout) throws ReflectiveOperationException {
      cluster = Coterie.builder().addresses(node.toString()).timeout(timeout).sessionTtl(LONG)
          .drain(LONG).connect();
      var client = Kit.client(cluster);
      transport = client.transport();
      queue = cluster.queue(name);
      client.calls().onLoop(opened -> client.sessions().open(System.nanoTime() + LONG.toNanos(),
          (session, failure) -> opened.complete(session)));
    }

    void add(String... messages) throws Exception {
      add(Stream.of(messages).map(QueueItem::new).toList());
    }

    void add(List<QueueItem> items) throws Exception {
      var resume = new Semaphore(0);
      transport.loop().post(resume::acquireUninterruptibly);
      try {
        eventually(resume::hasQueuedThreads);
        for (var item : items) {
          var call = new FutureTask<>(() -> outcomeOf(item));
          var thread = new Thread(call);
          calls.add(call);
          thread.start();
          eventually(() -> {
            thread.join(1);
            return LockSupport.getBlocker(thread) != null || call.isDone();
          });
        }
      } finally {
        resume.release();
      }
    }

    /** Waits for all calls, and returns the id or error code of each. */
    List<Object> outcomes() throws Exception {
      var outcomes = new ArrayList<>();
      for (var call : calls) {
        outcomes.add(done(call));
      }
      return outcomes;
    }

    @Override
    public void close() {
      cluster.close();
    }

    private Object outcomeOf(QueueItem item) {
      try {
        return queue.add(item);
      } catch (CoterieException e) {
        return e.code();
      } catch (IllegalArgumentException e) {
        return "unencodable";
      }
    }
  }

  private Batches() { }

  static void run() throws Exception {
    grouping();
    failures();
    test("surplus connections of long waits are closed before the other idle ones", Batches::burst);
    realNodes();
    test("concurrent adds are stored once and in order when their node is killed", Batches::killed);
    order("start a");
    Failures.awaitA();
  }

  private static void scripted(String what, Script script) {
    test(what, () -> {
      try (var mock = new SessionMock(); var callers = new Callers(mock.node.path, "q", LONG)) {
        script.run(mock, callers);
      }
    });
  }

  private static List<String> field(SessionMock.Call call, String name) {
    return call.first().json().objects("entries", entry -> entry.text(name));
  }

  /** Expects a request with these concatenated messages. */
  private static SessionMock.Call expect(SessionMock mock, String content)
      throws InterruptedException {
    var call = mock.expect("POST", "queues");
    same(String.join("", field(call, "message")), content);
    return call;
  }

  /** Adds three entries, commits the first, and returns the batch of the others. */
  private static SessionMock.Call batchOfTwo(SessionMock mock, Callers c) throws Exception {
    c.add("a", "b", "c");
    expect(mock, "a").commit(1, "{'ids':[1]}");
    return expect(mock, "bc");
  }

  private static void grouping() {
    scripted("a batch keeps ids and trace contexts, and follows the earlier add", (mock, c) -> {
      c.add(List.of(new QueueItem("a"), new QueueItem("b").traceparent(TRACE), new QueueItem("c")));
      expect(mock, "a").commit(2, "{'ids':[4]}");
      var batch = expect(mock, "bc");
      same(field(batch, "traceparent"), List.of(TRACE, ""));
      same(batch.first().header("Traceparent"), "");
      batch.commit(3, "{'ids':[5,6]}");
      same(c.outcomes(), List.of(4L, 5L, 6L));
    });
    scripted("the callers' own keys are not batched with automatic ones", (mock, c) -> {
      c.add("a", "b", "c");
      c.add(List.of(new QueueItem("k").key("b"), new QueueItem("k").key("c")));
      expect(mock, "a").commit(2, "{'ids':[1]}");
      var automatic = expect(mock, "bc");
      automatic.commit(3, "{'ids':[2,3]}");
      var own = expect(mock, "kk");
      holds(automatic.sequence().endsWith("automatic") && !own.sequence().endsWith("automatic"));
      same(field(own, "key"), List.of("b", "c"));
    });
    scripted("batches are bounded, and closing leaves their callers indeterminate", (mock, c) -> {
      var large = "x".repeat(Producer.MAX_BATCH_BYTES);
      c.add("a", "b", large);
      var adds = Stream.generate(() -> c.queue.addAsync("m")).limit(Producer.MAX_BATCH_ENTRIES + 1)
          .toList();
      for (var content : List.of("a", "b", large)) {
        expect(mock, content).commit(2, "{'ids':[1]}");
      }
      expect(mock, "m".repeat(Producer.MAX_BATCH_ENTRIES));
      c.close();
      for (int i = 0; i < adds.size(); i++) {
        Kit.failsLater(i < Producer.MAX_BATCH_ENTRIES ? "indeterminate" : "client_closed",
            adds.get(i));
      }
    });
  }

  private static void failures() {
    scripted("the entries of an indeterminate batch are not sent again", (mock, c) -> {
      var batch = batchOfTwo(mock, c);
      batch.expectRetryAfter(Mock.Asked::cut);
      batch.reply(a -> a.refuse(400, "bad_argument", "no", ""));
      same(c.outcomes(), List.of(1L, "indeterminate", "indeterminate"));
      holds(mock.calls.isEmpty());
    });
    scripted("a batch is resent whole, with its key and its first index", (mock, c) -> {
      var batch = batchOfTwo(mock, c);
      mock.ended.add(batch.session());
      var resent = expect(mock, "bc");
      same(resent.first().key(), batch.first().key());
      same(resent.first().option("resent_after"), "1");
      resent.commit(3, "{'ids':[2,3]}");
      same(c.outcomes(), List.of(1L, 2L, 3L));
    });
    scripted("a batch that may be committed keeps its number at a node's limit", (mock, c) -> {
      var batch = batchOfTwo(mock, c);
      batch.expectRetryAfter(Mock.Asked::cut);
      batch.expectRetryAfter(a -> a.refuse(429, "limit", "safe", "Retry-After: 1\r\n"));
      batch.commit(3, "{'ids':[2,3]}");
      same(c.outcomes(), List.of(1L, 2L, 3L));
    });
    scripted("a batch whose success has no ids is retried with its number", (mock, c) -> {
      var batch = batchOfTwo(mock, c);
      batch.expectRetryAfter(a -> a.answer("{}"));
      batch.commit(3, "{'ids':[2,3]}");
      same(c.outcomes(), List.of(1L, 2L, 3L));
    });
    test("a batch that reaches no node fails definitely at its deadline", () -> {
      try (var mock = new SessionMock();
          var c = new Callers(mock.node.path, "q", Duration.ofMillis(300))) {
        mock.close();
        c.transport.use(List.of(Address.parse(Kit.FOLDER.resolve("nobody").toString())));
        c.add("a", "b", "c");
        holds(List.of("unreachable", "timeout").containsAll(c.outcomes()));
      }
    });
  }

  private static void burst() throws Exception {
    try (var mock = new Mock(); var client = mock.connect()) {
      var questions = client.questions();
      var calls = Stream.generate(() -> beside(() -> questions.askAll("q", new byte[0], LONG)))
          .limit(24).toList();
      var requests = new ArrayList<Mock.Asked>();
      while (requests.size() < calls.size()) {
        requests.add(mock.next());
      }
      for (var request : requests) {
        request.answer("{'items':[]}");
      }
      for (var call : calls) {
        same(done(call), List.of());
      }
      eventually(() -> requests.stream().filter(asked -> asked.channel().isOpen()).count() == 16);
    }
  }

  private static Map<Object, String> stored(WorkQueue queue) {
    return queue.entries().map(EntryStatus::entry)
        .collect(Collectors.toMap(WorkQueue.Entry::id, WorkQueue.Entry::message));
  }

  private static void realNodes() {
    var node = Kit.FOLDER.resolve("a");
    Map.of("bad_argument", new QueueItem("x").priority(99), "unencodable", new QueueItem("\ud800"))
        .forEach((code, bad) -> test("an invalid entry fails only its own caller: " + code, () -> {
          try (var c = new Callers(node, "batch." + code, LONG)) {
            c.add(List.of(new QueueItem("a"), new QueueItem("b"), bad, new QueueItem("c")));
            var ids = c.outcomes();
            same(ids.get(2), code);
            same(stored(c.queue), Map.of(ids.get(0), "a", ids.get(1), "b", ids.get(3), "c"));
          }
        }));
    test("a nearly full queue accepts the part of a batch that fits", () -> {
      try (var c = new Callers(node, "batch.full", LONG)) {
        c.queue.configure(new QueueOptions().maxEntries(3));
        c.add("a", "b", "c", "d", "e");
        eventually(() -> c.calls.stream().filter(Future::isDone).count() == 3);
        same(stored(c.queue).size(), 3);
        c.queue.configure(new QueueOptions().maxEntries(5));
        var ids = c.outcomes();
        same(ids.stream().map(stored(c.queue)::get).toList(), List.of("a", "b", "c", "d", "e"));
      }
    });
    test("a node derives the keys of a batch's entries from its key", () -> {
      try (var c = new Callers(node, "batch.keys", LONG)) {
        c.add("a", "b", "c");
        var ids = c.outcomes();
        var first = c.queue.entry((Long) ids.get(1)).get().entry().key().get();
        same(first.substring(36), "/0");
        same(c.queue.entry((Long) ids.get(2)).get().entry().key().get(), first.replace("/0", "/1"));
      }
    });
  }

  private static void killed() throws Exception {
    try (var client = Kit.at("abc")) {
      var queue = client.queue("batch.killed");
      var added = new ConcurrentHashMap<Object, String>();
      var killed = new AtomicBoolean();
      var producers = IntStream.range(0, 16).mapToObj(thread -> beside(() -> {
        long last = 0;
        for (int left = 5; left > 0; left -= killed.get() ? 1 : 0) {
          var message = thread + " after " + last;
          long id = queue.add(message);
          holds(id > last && added.put(id, message) == null);
          last = id;
        }
        return last;
      })).toList();
      try {
        eventually(() -> added.size() > 100);
      } finally {
        order("kill a");
        killed.set(true);
      }
      for (var producer : producers) {
        done(producer);
      }
      same(stored(queue), added);
    }
  }
}
