package coterie;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertNotSame;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;
import static support.Waiting.eventually;

import coterie.internal.Promise;
import coterie.internal.transport.Request;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Optional;
import java.util.concurrent.Callable;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Future;
import java.util.concurrent.FutureTask;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/** Blocking calls whose thread is the loop's guest, and so sends and receives by itself. */
final class GuestsTest extends Fixture {
  private static final Duration SHORT = Duration.ofSeconds(3);
  private static final Mock.Reply SUCCESS =
      asked -> asked.respond(200, "ETag: '1'\r\nCoterie-Index: 2\r\n", "{'revision':1}");

  /** A call whose request has reached the mock. */
  private record Guest<T>(Thread thread, Future<T> result, Mock.Asked request) { }

  @Test
  void callerReadsItsOwnResponse() throws Exception {
    var calls = client(plain).calls();
    var guest = guest(() -> {
      var reader = new CompletableFuture<Thread>();
      calls.await(() -> {
        var call = calls.send(Request.get("values", "k"));
        call.onSettled((response, error) -> reader.complete(Thread.currentThread()));
        return call;
      });
      return done(reader);
    });
    SUCCESS.to(guest.request);
    assertEquals(guest.thread, done(guest.result));
  }

  @Test
  @Tag("timing")
  void callToAFrozenNodeTimesOutAndClosesItsConnection() throws Exception {
    try (var c = mock.builder().sessions(false).timeout(SHORT).connect()) {
      var put = guest(() -> c.values().put("k", "v"));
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
      var get = guest(() -> c.values().get("k").orElseThrow().revision());
      other.expect("GET", "values").reply(SUCCESS);
      assertEquals(1, done(get.result));
    }
  }

  @Test
  void lostResponseIsRetriedOnlyWithItsSequenceNumber() throws Exception {
    var unnumbered = guest(() -> plain.values().put("k", "v"));
    unnumbered.request.cut();
    failsLater("indeterminate", unnumbered.result);
    var numbered = guest(() -> named.values().put("k", "v"));
    numbered.request.cut();
    var retry = mock.next();
    assertEquals(numbered.request.header("Coterie-Sequence"), retry.header("Coterie-Sequence"));
    assertEquals(1, succeed(retry, numbered.result));
  }

  @Test
  @Tag("timing")
  void responseThatArrivesDuringAPauseIsNotATimeout() throws Exception {
    try (var c = mock.builder().sessions(false).timeout(SHORT).connect()) {
      var put = guest(() -> c.values().put("k", "v"));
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
    var first = guest(() -> plain.values().put("k", "v"));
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
    var put = guest(() -> plain.values().put("k", "v"));
    plain.close();
    failsLater("indeterminate", put.result);
    try (var c = mock.builder().connect()) {
      var numbered = guest(() -> c.values().put("k", "v"));
      c.close();
      failsLater("indeterminate", numbered.result);
    }
  }

  @Test
  void interruptClosesNoConnectionAndIsKept() throws Exception {
    var put = guest(() -> plain.values().put("k", "v") == 1 && Thread.interrupted());
    put.thread.interrupt();
    eventually(() -> isIn(put.thread, "park"));
    SUCCESS.to(put.request);
    assertTrue(done(put.result));
    var next = plain.values().putAsync("k", "v");
    assertEquals(put.request.channel(), mock.next().channel());
    SUCCESS.to(put.request);
    assertEquals(1, done(next));
  }

  @Test
  void interruptEndsOnlyItsOwnCallIfTheClientIsInterruptible() throws Exception {
    try (var c = mock.builder().sessions(false).interruptible(true).connect()) {
      var put = guest(() -> c.values().put("k", "v"));
      var other = beside(() -> c.values().put("other", "v"));
      var request = mock.next();
      put.thread.interrupt();
      failsLater("indeterminate", put.result);
      SUCCESS.to(request);
      assertEquals(1, done(other));
    }
  }

  @Test
  void otherCallsDoNotWaitForTheGuest() throws Exception {
    var slow = guest(() -> plain.values().put("slow", "v"));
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
  void callerIsNoGuestWhileAnotherRequestIsInFlight() throws Exception {
    var calls = client(plain).calls();
    Callable<Boolean> isGuest = () -> Thread.currentThread() == calls.<Thread>await(
        () -> calls.start(result -> result.complete(Thread.currentThread())));
    var pending = plain.values().putAsync("k", "v");
    var request = mock.next();
    for (int i = 0; i < 100; i++) {
      assertFalse(isGuest.call());
    }
    SUCCESS.to(request);
    done(pending);
    eventually(isGuest);
  }

  @Test
  void concurrentCallersReceiveTheirOwnResponses() throws Exception {
    var holders = new AtomicInteger();
    var callers = IntStream.range(0, 4).mapToObj(caller -> beside(() -> {
      var key = "guest" + caller;
      for (int i = 0; i < 50; i++) {
        long revision = a.values().put(key, key + i);
        var async = a.values().getAsync(key);
        assertEquals(key + i, a.values().get(key).orElseThrow().text());
        assertEquals(revision, done(async).orElseThrow().revision());
        try (var held = a.lock("guests")) {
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
  void callbackThreadInheritsNothingFromAGuest() throws Exception {
    var client = client(plain);
    var priorities = new ArrayList<Integer>();
    done(beside(() -> {
      Thread.currentThread().setPriority(Thread.MIN_PRIORITY);
      var caller = Thread.currentThread();
      var release = new CompletableFuture<Void>();
      // Each callback blocks, so that the next one needs a new thread.
      eventually(() -> {
        var priority = new CompletableFuture<Integer>();
        boolean wasGuest = client.calls().await(() -> client.calls().start(
            (Promise<Boolean> result) -> {
              client.transport().threads().execute(() -> {
                priority.complete(Thread.currentThread().getPriority());
                release.join();
              });
              result.complete(Thread.currentThread() == caller);
            }));
        priorities.add(done(priority));
        return wasGuest;
      });
      return release.complete(null);
    }));
    assertFalse(priorities.contains(Thread.MIN_PRIORITY));
  }

  private static void getForever(Values values, int depth) {
    if (depth % 4 == 0) {
      values.get("k");
    }
    getForever(values, depth + 1);
  }

  /** Repeats the call until its thread waits on the socket, which needs an idle connection. */
  private <T> Guest<T> guest(Callable<T> call) throws Exception {
    return eventually(() -> {
      var result = new FutureTask<>(call);
      var thread = new Thread(result);
      thread.setDaemon(true);
      thread.start();
      var request = mock.next();
      eventually(() -> isIn(thread, "selectAsGuest") || isIn(thread, "park"));
      if (isIn(thread, "selectAsGuest")) {
        return new Guest<>(thread, result, request);
      }
      succeed(request, result);
      return null;
    }, guest -> guest != null);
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
