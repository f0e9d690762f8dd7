package coterie;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;
import static support.Waiting.eventually;

import coterie.internal.Json;
import coterie.internal.transport.Request;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.Consumer;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** Journal pages, polling consumers, and gaps. */
final class JournalsTest extends Fixture {
  @Test
  void eventsOfOneTurnShareASwitchToTheCallbackThread() throws Exception {
    var client = client(plain);
    var watch = new Watch<>(client, () -> new Source<Long>() {
      @Override
      public Request request() {
        return Request.get("journals", "j");
      }

      @Override
      public void onLine(Json line, Consumer<Long> out) {
        out.accept(line.number("id"));
      }
    });
    var seen = new CopyOnWriteArrayList<Long>();
    var wasIdle = new CompletableFuture<Boolean>();
    try (var delivery = (Delivery<?>) watch.listenInBackground(seen::add)) {
      client.transport().loop().post(() -> {
        delivery.onLine(null, Json.of(Map.of("id", 1)), 1);
        delivery.onLine(null, Json.of(Map.of("id", 2)), 1);
        wasIdle.complete(delivery.awaitIdle(System.nanoTime()) && seen.isEmpty());
      });
      assertTrue(wasIdle.get());
      eventually(() -> seen, List.of(1L, 2L)::equals);
    }
  }

  @Test
  void journalIsAppendedToOnceReadInPagesAndProcessedInParts() throws Exception {
    var items = IntStream.range(0, 5).mapToObj(i -> new Journal.Item("t", ODD + i)).toList();
    var ids = a.journal("j").append(items, "key", null);
    assertEquals(ids, b.journal("j").append(items, "key", null));
    var duplicate = assertThrows(DuplicateEntryException.class,
        () -> b.journal("j").append(items.subList(0, 3), "key", null));
    assertEquals(ids, duplicate.ids());
    assertEquals(ids.get(0), duplicate.id());
    eventually(() -> b.journal("j").read(0, 9).entries(), all -> all.size() == 5);
    var page = b.journal("j").read(0, 2);
    assertTrue(page.more() && !page.gap() && page.after() == ids.get(1));
    assertEquals(ODD + 1, page.entries().get(1).message());
    var journals = b.journals();
    assertEquals(2,
        journals.processEntries("j", "c", 3, LONG, all -> Result.partial(all.get(1).id())));
    assertEquals(3, journals.processEntries("j", "c", 9, LONG, all -> Result.done()));
    assertEquals(0,
        journals.processEntries("j", "c", 9, Duration.ofMillis(50), all -> Result.done()));
  }

  @ParameterizedTest
  @ValueSource(booleans = {false, true})
  void defaultConsumerFailsPartOfABatchPeeksCountsAndResets(boolean isNamed) {
    try (var client = isNamed ? builder("a").instance("polling").connect() : at("a")) {
      pollJournal(client, "polled." + isNamed);
    }
  }

  @Test
  void consumersAreListedAndRemovedAndLimitsAreSet() {
    var journal = a.journal("managed");
    journal.append("t", "m");
    journal.reset("default");
    assertEquals("default", journal.consumers().get(0).name());
    journal.removeConsumer("default");
    assertEquals(List.of(), journal.consumers());
    fails("limit", () -> journal.append("t", "x".repeat(3000)));
    journal.setMaxMessageLength(3000);
    journal.append("t", "x".repeat(3000));
    journal.setRetention(Duration.ofHours(1));
  }

  @Test
  void consumersOfOneClientAndCursorProcessEachEntryOnce() throws Exception {
    var seen = new CopyOnWriteArrayList<Long>();
    var ids = new ArrayList<Long>();
    try (var client = builder("a").instance("one").connect()) {
      for (int i = 0; i < 5; i++) {
        client.journal("cursors").process("c", 2, entries -> {
          entries.forEach(entry -> seen.add(entry.id()));
          return Result.done();
        });
        ids.add(b.journal("cursors").append("t", "m"));
      }
      eventually(() -> seen, all -> all.size() >= ids.size());
      fails("bad_name", () -> client.journal("No Name").process("c", 1, all -> Result.done()));
    }
    assertEquals(ids, seen);
  }

  @ParameterizedTest
  @ValueSource(booleans = {false, true})
  void thrownGapIsPassedOnlyByTheSameClientAndOnlyAsReported(boolean isNamed) throws Exception {
    var name = "thrown." + isNamed;
    try (var first = consumer(isNamed); var second = consumer(isNamed)) {
      startCursor(first, name);
      long lost = appendAndExpire(name);
      assertEquals(lost, pollGap(first, name).last());
      assertEquals(lost, pollGap(second, name).last());
      long later = appendAndExpire(name);
      assertEquals(new Journal.Gap(lost + 1, later), pollGap(second, name));
      a.journal(name).append("t", "retained");
      assertEquals(1, second.journals().processEntries(name, "c", 9, LONG, all -> Result.done()));
    }
  }

  @ParameterizedTest
  @ValueSource(booleans = {false, true})
  void failedGapCallbackIsCalledAgainButAGapExceptionIsNot(boolean isNamed) throws Exception {
    var name = "callback." + isNamed;
    try (var client = consumer(isNamed)) {
      startCursor(client, name);
      long lost = appendAndExpire(name);
      var failing = client.journal(name).process("c", 9, new Journal.Processor() {
        @Override
        public Result handle(List<Journal.Entry> entries) {
          return Result.done();
        }

        @Override
        public void onGap(Journal.Gap gap) {
          throw new IllegalStateException("the rebuild has failed");
        }
      });
      assertTrue(failing.ended().await(LONG));
      var unhandled = client.journal(name).process("c", 9, entries -> Result.done());
      assertTrue(unhandled.ended().await(LONG));
      assertEquals(lost, ((GapException) unhandled.failure().get()).gap().last());
      a.journal(name).append("t", "retained");
      assertEquals(1, client.journals().processEntries(name, "c", 9, LONG, all -> Result.done()));
    }
  }

  @Test
  void processEntriesFailsAtAGapThatHasNoTicket() throws Exception {
    var call = beside(() -> fails("retention_gap",
        () -> plain.journals().processEntries("j", "c", 9, LONG, all -> Result.done())));
    mock.next().stream("'type':'ready','ticket':'w.0'", "'type':'gap','first':2,'last':6");
    assertTrue(done(call).getMessage().contains("entries 2 to 6"));
  }

  @Test
  void processEntriesNeedsAnInstanceNameIfAnyAddressIsTcp() {
    var builder = builder("a").addresses(FOLDER.resolve("a").toString(), System.getenv("PLAIN"));
    try (var unnamed = builder.connect(); var sessionless = builder.sessions(false).connect()) {
      var error = fails("bad_argument",
          () -> unnamed.journals().processEntries("tcp", 9, all -> Result.done()));
      assertTrue(error.getMessage().contains("COTERIE_INSTANCE"), error::getMessage);
      unnamed.journal("tcp").append("t", "m");
      assertEquals(1L, unnamed.journal("tcp").count("c"));
      assertEquals(1,
          sessionless.journals().processEntries("tcp", "c", 9, LONG, all -> Result.done()));
    }
  }

  @Test
  void unhandledGapEndsProcessing() throws Exception {
    var calls = new AtomicInteger();
    var worker = beside(() -> plain.journal("j").process("c", 9, entries -> {
      calls.incrementAndGet();
      return Result.done();
    }));
    var stream = mock.next().stream("'type':'ready','ticket':'w.0'",
        "'type':'gap','ticket':'w.1','first':2,'last':6");
    var results = new HashMap<String, String>();
    while (results.size() < 2) {
      var result = mock.next();
      results.put(result.json().text("ticket"), result.json().text("what"));
      result.answer("{}");
    }
    assertEquals(Map.of("w.0", "done", "w.1", "retry"), results);
    stream.say("'type':'end','error':null").cut();
    assertTrue(done(worker).ended().await(LONG));
    assertEquals("retention_gap", done(worker).failure().get().code());
    assertEquals(0, calls.get());
  }

  @Test
  void handlerCanCloseItsOwnClient() throws Exception {
    var closed = new CountDownLatch(1);
    beside(() -> plain.journal("j").process("c", 9, entries -> {
      plain.close();
      closed.countDown();
      return Result.done();
    }));
    mock.next().stream("'type':'ready','ticket':'w.0'",
        "'type':'work','ticket':'w.1','entries':[]");
    eventually(() -> closed.getCount() == 0);
  }

  private static Coterie consumer(boolean isNamed) {
    return builder("a").instance(isNamed ? "gaps" : null).onError(error -> { }).connect();
  }

  private static void startCursor(Coterie client, String name) {
    client.journal(name).append("t", "processed");
    assertEquals(1, client.journals().processEntries(name, "c", 9, LONG, all -> Result.done()));
  }

  /** Returns the id of a new entry, once the journal has deleted it. */
  private long appendAndExpire(String name) throws Exception {
    var journal = a.journal(name);
    long id = journal.append("t", "lost");
    journal.setRetention(Duration.ofSeconds(1));
    eventually(() -> journal.read(0, 1).entries(), List::isEmpty);
    journal.setRetention(Duration.ofHours(1));
    return id;
  }

  private static Journal.Gap pollGap(Coterie client, String name) {
    return assertThrows(GapException.class,
        () -> client.journals().processEntries(name, "c", 9, LONG, all -> Result.done())).gap();
  }

  private static void pollJournal(Coterie client, String name) {
    var journals = client.journals();
    var ids = IntStream.range(0, 4).mapToObj(i -> client.journal(name).append("t", "m")).toList();
    assertEquals(4L, client.journal(name).count("default"));
    assertThrows(ArithmeticException.class,
        () -> journals.processEntries(name, "default", 3, LONG, all -> {
          throw new ArithmeticException();
        }));
    assertEquals(0,
        journals.processEntries(name, "default", 3, LONG, all -> Result.failure(ids.get(0))));
    assertEquals(2,
        journals.processEntries(name, "default", 3, LONG, all -> Result.failure(ids.get(2))));
    assertEquals(ids.subList(2, 4),
        client.journal(name).peek("default", 9).stream().map(Journal.Entry::id).toList());
    assertEquals(2L, client.journal(name).count("default"));
    client.journal(name).reset("default");
    assertEquals(0L, client.journal(name).count("default"));
    assertEquals(0,
        journals.processEntries(name, "default", 3, Duration.ZERO, all -> Result.done()));
  }
}
