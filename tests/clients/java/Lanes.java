package coterie;

import static coterie.Kit.LONG;
import static coterie.Kit.beside;
import static coterie.Kit.done;
import static coterie.Kit.eventually;
import static coterie.Kit.holds;
import static coterie.Kit.next;
import static coterie.Kit.same;
import static coterie.Kit.test;
import static coterie.Mocks.mocked;
import static coterie.Protocol.scripted;

import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.Future;
import java.util.stream.IntStream;

/** Concurrent calls share batches and a bounded pool, against scripted nodes. */
final class Lanes {
  private static final String VALUE = "HTTP/1.1 200 OK\r\nETag: '7'\r\nContent-Length: 1\r\n\r\nv";

  private Lanes() { }

  static void run() {
    batches();
    fallbacks();
    queueing();
  }

  private static List<CompletableFuture<Optional<Value>>> gets(Coterie client, int count)
      throws Exception {
    return Kit.together(client, () ->
        IntStream.range(0, count).mapToObj(i -> client.values().getAsync("k" + i)).toList());
  }

  /** Responds to a read or a batch of reads, in reverse order and with each key as its value. */
  private static void echo(Mock.Asked asked) throws IOException {
    var items = asked.isBatch() ? asked.items() : List.of(asked);
    var frames = new StringBuilder();
    for (int i = items.size() - 1; i >= 0; i--) {
      var key = items.get(i).option("name");
      frames.append(i + " 200 " + key.length() + "\tETag: '7'\n" + key);
    }
    var body = asked.isBatch() ? frames.toString() : asked.option("name");
    asked.raw("HTTP/1.1 200 OK\r\nETag: '7'\r\nContent-Length: " + body.length() + "\r\n\r\n"
        + body);
  }

  /** Serves requests until all reads have their own keys as values, and returns the requests. */
  private static List<Mock.Asked> serve(Mock node, List<CompletableFuture<Optional<Value>>> reads)
      throws Exception {
    var requests = new CopyOnWriteArrayList<Mock.Asked>();
    var server = beside(() -> {
      while (true) {
        var asked = node.asked.take();
        requests.add(asked);
        echo(asked);
      }
    });
    try {
      for (int i = 0; i < reads.size(); i++) {
        same(done(reads.get(i)).orElseThrow().text(), "k" + i);
      }
      return requests;
    } finally {
      server.cancel(true);
    }
  }

  /** Responds to single reads, and returns the first batch. */
  private static Mock.Asked nextBatch(Mock node) throws Exception {
    eventually(() -> node.probes.get() > 0);
    var asked = node.next();
    for (; !asked.isBatch(); asked = node.next()) {
      echo(asked);
    }
    return asked;
  }

  private static int indexOf(Mock.Asked item) {
    return Integer.parseInt(item.option("name").substring(1));
  }

  private static void batches() {
    mocked("a lone call is an ordinary request, and a burst forms bounded batches", (node, c) -> {
      node.acceptsBatches = true;
      var lone = c.values().getAsync("k");
      var asked = node.next();
      same(asked.header("Accept-Encoding"), "identity");
      asked.raw(VALUE);
      same(List.of(done(lone).get().text(), node.probes.get()), List.of("v", 0));
      var requests = serve(node, gets(c, 2000));
      same(requests.stream().filter(Mock.Asked::isBatch).mapToInt(batch -> batch.items().size())
          .max().getAsInt(), 256);
      holds(node.connections() <= 17);
    });
    mocked("each frame settles its call, and an item without one is retried", (node, c) -> {
      node.acceptsBatches = true;
      var reads = gets(c, 30);
      var batch = nextBatch(node);
      var items = batch.items();
      var problem = "{'code':'not_allowed','repeat':'no'}";
      batch.raw("HTTP/1.1 200 OK\r\n\r\n1 403 " + problem.length() + "\n" + problem);
      Kit.failsLater("not_allowed", reads.get(indexOf(items.get(1))));
      batch.cut();
      eventually(() -> {
        Optional.ofNullable(node.asked.poll()).ifPresent(a -> SessionMock.send(Lanes::echo, a));
        return reads.get(indexOf(items.get(0))).isDone();
      });
      same(done(reads.get(indexOf(items.get(0)))).get().text(), items.get(0).option("name"));
    });
    mocked("batches are bounded by bytes, and a large body travels alone", (node, c) -> {
      node.acceptsBatches = true;
      Kit.together(c, () -> IntStream.range(0, 30)
          .mapToObj(i -> c.values().putAsync("k" + i, new byte[i == 20 ? 65537 : 60000])).toList());
      eventually(() -> node.probes.get() > 0);
      boolean sawLarge = false;
      boolean sawBatch = false;
      while (!sawLarge || !sawBatch) {
        var asked = node.next();
        holds(asked.body().length() <= 256 << 10 && !asked.body().contains("name=k20"));
        sawLarge |= asked.option("name").equals("k20");
        sawBatch |= asked.isBatch();
        if (!asked.isBatch()) {
          asked.answer("{'revision':1}");
        }
      }
    });
  }

  private static void fallbacks() {
    mocked("an older node gets single requests over the pool, until it is upgraded", (node, c) -> {
      holds(serve(node, gets(c, 300)).stream().noneMatch(Mock.Asked::isBatch));
      holds(node.connections() <= 17);
      node.acceptsBatches = true;
      eventually(() -> {
        Kit.checkFallbacks(c);
        return serve(node, gets(c, 300)).stream().anyMatch(Mock.Asked::isBatch);
      });
    });
    mocked("the writes of a batch that reaches an older node are sent singly", (node, c) -> {
      node.acceptsBatches = true;
      var writes = Kit.together(c,
          () -> IntStream.range(0, 30).mapToObj(i -> c.values().putAsync("k" + i, "v")).toList());
      eventually(() -> {
        for (var asked = node.asked.poll(); asked != null; asked = node.asked.poll()) {
          if (asked.isBatch()) {
            asked.refuse(404, "not_found", "no", "");
          } else {
            asked.answer("{'revision':1}");
          }
        }
        return writes.stream().allMatch(Future::isDone);
      });
      for (var write : writes) {
        same(done(write), 1L);
      }
    });
  }

  private static void queueing() {
    mocked("reads pass stalled writes, and a cancelled write that waits is not sent", (node, c) -> {
      var writes = IntStream.range(0, 8).mapToObj(i -> c.values().putAsync("k", "v")).toList();
      var stalled = new ArrayList<Mock.Asked>();
      while (stalled.size() < writes.size()) {
        stalled.add(node.next());
      }
      var cancelled = c.values().putAsync("cancelled", "v");
      var read = c.values().getAsync("k");
      node.next().raw(VALUE);
      done(read);
      cancelled.cancel(false);
      c.values().putAsync("last", "v");
      Kit.checkFallbacks(c);
      stalled.get(0).answer("{'revision':1}");
      same(node.next().option("name"), "last");
    });
    test("calls that wait for a connection move on when their node fails", () -> {
      try (var first = new Mock();
          var second = new Mock();
          var c = Coterie.builder().timeout(LONG).sessions(false)
              .addresses(first.path.toString(), second.path.toString()).connect()) {
        var writes = Kit.together(c,
            () -> IntStream.range(0, 9).mapToObj(i -> c.values().putAsync("k" + i, "v")).toList());
        for (int i = 0; i < 7; i++) {
          first.next();
        }
        first.next().cut();
        second.next().answer("{'revision':5}");
        same(done(writes.get(8)), 5L);
      }
    });
    scripted("a release waits neither for the pool nor for the window", (mock, c) -> {
      var lock = beside(() -> c.lock("x"));
      mock.expect("POST", "session/locks").commit(5, "{'fence':'7'}");
      mock.setState(5, "'locks':[{'request':1,'fence':'7'}]");
      var held = done(lock);
      Kit.together(c,
          () -> IntStream.range(0, 200).mapToObj(i -> c.values().putAsync("k" + i, "v")).toList());
      mock.expect("PUT", "values");
      var closed = beside(() -> {
        held.close();
        return true;
      });
      var call = next(mock.calls);
      while (!call.first().head().startsWith("DELETE")) {
        call = next(mock.calls);
      }
      call.commit(6, "{'released':true}");
      done(closed);
    });
  }
}
