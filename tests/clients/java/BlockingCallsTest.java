package coterie;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertNotSame;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;
import static support.Waiting.eventually;

import java.time.Duration;
import java.util.Arrays;
import java.util.Optional;
import java.util.concurrent.Callable;
import java.util.concurrent.Future;
import java.util.concurrent.FutureTask;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/** Blocking calls that meet timeouts, broken connections, interrupts and other callers. */
final class BlockingCallsTest extends Fixture {
  private static final Duration SHORT = Duration.ofSeconds(3);
  private static final Mock.Reply SUCCESS =
      asked -> asked.respond(200, "ETag: '1'\r\nCoterie-Index: 2\r\n", "{'revision':1}");

  /** A call whose request has reached the mock. */
  private record Pending<T>(Thread thread, Future<T> result, Mock.Asked request) { }

  @Test
  void callerNeverRunsTheLoopSoItsSuspensionBlocksNobody() throws Exception {
    var calls = client(plain).calls();
    for (int i = 0; i < 100; i++) {
      assertEquals("coterie-io", calls.<String>await(
          () -> calls.start(result -> result.complete(Thread.currentThread().getName()))));
    }
  }

  @Test
  @Tag("timing")
  void callToAFrozenNodeTimesOutAndClosesItsConnection() throws Exception {
    try (var c = mock.builder().sessions(false).timeout(SHORT).connect()) {
      var put = start(() -> c.values().put("k", "v"));
      long descriptors = descriptors();
      failsLater("indeterminate", put.result);
      // Both ends of the connection are in this process.
      eventually(Kit::descriptors, count -> count <= descriptors - 2);
    }
  }

  @Test
  void readMovesFromAFrozenNodeToTheNext() throws Exception {
    try (var other = new Mock();
        var c = mock.builder().addresses(mock.path.toString(), other.path.toString()).connect()) {
      var get = start(() -> c.values().get("k").orElseThrow().revision());
      other.expect("GET", "values").reply(SUCCESS);
      assertEquals(1, done(get.result));
    }
  }

  @Test
  void lostResponseIsRetriedOnlyWithItsSequenceNumber() throws Exception {
    var unnumbered = start(() -> plain.values().put("k", "v"));
    unnumbered.request.cut();
    failsLater("indeterminate", unnumbered.result);
    var numbered = start(() -> named.values().put("k", "v"));
    numbered.request.cut();
    var retry = mock.next();
    assertEquals(numbered.request.header("Coterie-Sequence"), retry.header("Coterie-Sequence"));
    assertEquals(1, succeed(retry, numbered.result));
  }

  @Test
  @Tag("timing")
  void responseThatArrivesDuringAPauseIsNotATimeout() throws Exception {
    try (var c = mock.builder().sessions(false).timeout(SHORT).connect()) {
      var put = start(() -> c.values().put("k", "v"));
      long deadline = System.nanoTime() + SHORT.toNanos();
      together(c, () -> {
        eventually(() -> Thread.getAllStackTraces().keySet().stream().anyMatch(
            one -> one.getName().equals("coterie-io") && isIn(one, "acquireUninterruptibly")));
        SUCCESS.to(put.request);
        eventually(() -> System.nanoTime() - deadline > 0);
        return null;
      });
      assertEquals(1, done(put.result));
    }
  }

  @Test
  void connectionThatClosedBetweenTwoCallsIsNotUsed() throws Exception {
    var first = start(() -> plain.values().put("k", "v"));
    SUCCESS.to(first.request);
    done(first.result);
    // Closing takes effect only when the mock's thread has left its read.
    first.request.channel().shutdownOutput();
    first.request.cut();
    var second = beside(() -> plain.values().put("k", "v"));
    var request = mock.next();
    assertNotSame(first.request.channel(), request.channel());
    SUCCESS.to(request);
    assertEquals(1, done(second));
  }

  @Test
  void closeEndsTheCall() throws Exception {
    var put = start(() -> plain.values().put("k", "v"));
    plain.close();
    failsLater("indeterminate", put.result);
    try (var c = mock.builder().connect()) {
      var numbered = start(() -> c.values().put("k", "v"));
      c.close();
      failsLater("indeterminate", numbered.result);
    }
  }

  @Test
  void interruptClosesNoConnectionAndIsKept() throws Exception {
    // These writes are never retried, so each succeeds only if its connection stays open. The
    // interrupt arrives during the first one, and is still pending when the second one starts.
    var puts = start(() -> plain.values().put("k", "v") + plain.values().put("k", "w") == 2
        && Thread.interrupted());
    puts.thread.interrupt();
    eventually(() -> isIn(puts.thread, "park"));
    SUCCESS.to(puts.request);
    SUCCESS.to(mock.next());
    assertTrue(done(puts.result));
  }

  @Test
  void interruptEndsOnlyItsOwnCallIfTheClientIsInterruptible() throws Exception {
    try (var c = mock.builder().sessions(false).interruptible(true).connect()) {
      var put = start(() -> c.values().put("k", "v"));
      var other = beside(() -> c.values().put("other", "v"));
      var request = mock.next();
      put.thread.interrupt();
      failsLater("indeterminate", put.result);
      SUCCESS.to(request);
      assertEquals(1, done(other));
    }
  }

  @Test
  void otherCallsDoNotWaitForASlowOne() throws Exception {
    var slow = start(() -> plain.values().put("slow", "v"));
    var blocking = beside(() -> plain.values().put("blocking", "v"));
    SUCCESS.to(mock.next());
    var async = plain.values().putAsync("async", "v");
    SUCCESS.to(mock.next());
    assertEquals(2, done(blocking) + done(async));
    assertFalse(slow.result.isDone());
    SUCCESS.to(slow.request);
    assertEquals(1, done(slow.result));
  }

  @Test
  void concurrentCallersReceiveTheirOwnResponses() throws Exception {
    var holders = new AtomicInteger();
    var callers = IntStream.range(0, 4).mapToObj(caller -> beside(() -> {
      var key = "caller" + caller;
      for (int i = 0; i < 50; i++) {
        long revision = a.values().put(key, key + i);
        var async = a.values().getAsync(key);
        assertEquals(key + i, a.values().get(key).orElseThrow().text());
        assertEquals(revision, done(async).orElseThrow().revision());
        try (var held = a.lock("callers")) {
          assertEquals(1, holders.incrementAndGet());
          holders.decrementAndGet();
        }
      }
      return null;
    })).toList();
    for (var caller : callers) {
      done(caller);
    }
  }

  @Test
  void stackOverflowOfACallerDoesNotEndTheSession() throws Exception {
    try (var held = a.lock("overflow")) {
      var values = a.values();
      values.get("k");
      var recursion = new FutureTask<>(
          () -> assertThrows(StackOverflowError.class, () -> getForever(values, 0)));
      new Thread(null, recursion, "recursion", 256 << 10).start();
      done(recursion);
      assertTrue(values.get("k").isEmpty() && held.isValid());
    }
  }

  @Test
  void callbackThreadInheritsNothingFromACaller() throws Exception {
    var client = client(plain);
    int priority = done(beside(() -> {
      Thread.currentThread().setPriority(Thread.MIN_PRIORITY);
      return client.calls().<Integer>await(() -> client.calls().start(result -> client.transport()
          .threads().execute(() -> result.complete(Thread.currentThread().getPriority()))));
    }));
    assertEquals(Thread.NORM_PRIORITY, priority);
  }

  private static void getForever(Values values, int depth) {
    if (depth % 4 == 0) {
      values.get("k");
    }
    getForever(values, depth + 1);
  }

  /** Starts the call on a new thread, and waits for its request. */
  private <T> Pending<T> start(Callable<T> call) throws InterruptedException {
    var result = new FutureTask<>(call);
    var thread = new Thread(result);
    thread.setDaemon(true);
    thread.start();
    return new Pending<>(thread, result, mock.next());
  }

  /** Also responds to the call's retries, because an attempt in a session times out after 2 s. */
  private <T> T succeed(Mock.Asked request, Future<T> result) throws Exception {
    Mock.send(SUCCESS, request);
    eventually(() -> {
      Optional.ofNullable(mock.asked.poll()).ifPresent(retry -> Mock.send(SUCCESS, retry));
      return result.isDone();
    });
    return done(result);
  }

  private static boolean isIn(Thread thread, String method) {
    return Arrays.stream(thread.getStackTrace())
        .anyMatch(frame -> frame.getMethodName().equals(method));
  }
}
