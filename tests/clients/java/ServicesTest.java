package coterie;

import static org.junit.jupiter.api.Assertions.assertAll;
import static org.junit.jupiter.api.Assertions.assertArrayEquals;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;
import static support.Waiting.eventually;

import java.lang.management.BufferPoolMXBean;
import java.lang.management.ManagementFactory;
import java.time.Duration;
import java.time.Instant;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Random;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.Flow;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.function.Consumer;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.function.Executable;

/** The calls for values, messages and administration that no conformance scenario makes. */
final class ServicesTest extends Fixture {
  @Test
  void similarNamesStayDistinctInSingleRequestsAndBatches() {
    var values = a.values();
    var keys = Stream.of(" ", "+", "%20", "%2B", "*", "?", "~")
        .map(one -> "a b+*~/" + one).toList();
    keys.forEach(key -> values.put(key, key));
    // A listing returns the names as the node has decoded them.
    assertEquals(keys.stream().sorted().map(key -> List.of(key, key)).toList(),
        values.list("a b+*~/").map(value -> List.of(value.key(), value.text())).toList());
    var many = IntStream.range(0, 200).mapToObj(i -> keys.get(i % keys.size())).toList();
    assertEquals(many, many.stream().map(values::getAsync).toList().stream()
        .map(found -> found.join().orElseThrow().text()).toList());
    for (var half : List.of("\ud83d", "\ude00")) {
      assertThrows(IllegalArgumentException.class, () -> values.get("a b+*~/" + half));
    }
  }

  @Test
  void valuesOfAnyNameAndBytesArePutComparedAndRemoved() {
    var values = a.values();
    long revision = values.put(ODD, BINARY);
    assertArrayEquals(BINARY, b.values().get(ODD).get().bytes());
    assertEquals(revision, b.values().get(ODD).get().revision());
    assertArrayEquals(BINARY, values.list("../a//").findAny().get().bytes());
    assertTrue(!values.compareAndPut(ODD, 0, "x") && values.compareAndPut(ODD, revision, ""));
    assertEquals(ODD, assertThrows(OtherRevisionException.class,
        () -> values.remove(ODD, new WriteOptions().ifRevision(revision))).key());
    assertTrue(values.remove(ODD) && !values.remove(ODD) && values.get(ODD).isEmpty());
    fails("limit", () -> values.put("large", new byte[5 << 20]));
    fails("bad_name", () -> values.get(""));
    fails("bad_name", () -> values.putMany(Map.of("\n", BINARY, "valid", BINARY)));
    assertThrows(IllegalArgumentException.class, () -> values.get("\ud83d"));
    assertThrows(IllegalArgumentException.class, () -> values.getMany(List.of("\ud800")));
  }

  @Test
  void nullNameFailsAtTheCallThatReceivesIt() {
    var values = a.values();
    var jobs = a.scheduler();
    assertAll(Stream.<Executable>of(() -> a.queue(null), () -> a.journal(null),
        () -> a.election(null), () -> a.lock(null), () -> a.lockService().getLockForName(null),
        () -> a.config(null, "", Codec.text()), () -> values.getAsync(null), () -> values.add(null),
        () -> values.getManyAsync(Collections.singleton(null)), () -> values.watch(null),
        () -> values.watch(null, 1), () -> values.watchKey(null),
        () -> values.put("k", "", new WriteOptions().guard(new Guard(null, 1))),
        () -> values.transaction().enqueue(null, ""), () -> values.transaction().put(null, ""),
        () -> a.messaging().watch(null), () -> a.messaging().publish(null, ""),
        () -> a.messaging().registerListener(null, message -> { }),
        () -> a.questions().answer(null, question -> BINARY), () -> a.caches().watch(null),
        () -> a.caches().getCache(null, key -> key), () -> a.caches().invalidateAll(null),
        () -> JobConfig.forJobRunnerKey(null),
        () -> jobs.registerJobRunner(null, run -> null),
        () -> jobs.scheduleLocal(null, JobConfig.local().every(LONG), run -> null),
        () -> a.admin().activateInstance(null, "i"), () -> a.admin().activateInstance("app", null))
        .map(call -> () -> assertThrows(NullPointerException.class, call)));
  }

  @Test
  void emptyBatchesSucceed() throws Exception {
    var queue = a.queue("no.entries");
    assertEquals(List.of(), queue.addAll(List.of()));
    assertEquals(List.of(), done(queue.addAllAsync(List.of())));
    assertEquals(List.of(), a.journal("no.entries").append(List.of(), null, null));
    assertEquals(Map.of(), a.values().getMany(List.of()));
    assertEquals(Map.of(), a.values().putMany(Map.of()));
  }

  @Test
  void transactionAddsTouchesAndRemovesAndAListHasPages() {
    var values = a.values();
    var many = values.transaction().ifRevision("list/0", 0);
    IntStream.range(0, 250).forEach(i -> many.put("list/" + i, "v"));
    assertEquals(5L, many.add("sum", 5).commit().result());
    fails("other_revision", many::commit);
    assertEquals(250L, b.values().list("list/").map(Value::key).distinct().count());
    assertEquals(250L, values.transaction().touch("sum", LONG).put("bytes", BINARY, LONG)
        .remove("absent").removePrefix("list/").commit().result());
    assertEquals(0L, values.keys("list/").count());
  }

  @Test
  void counterReturnsItsSumAndExpiresOnlyIfItWasCreatedWithATtl() throws Exception {
    var values = a.values();
    var ttl = Duration.ofMillis(200);
    assertEquals(List.of(1L, -4L, -2L),
        List.of(values.add("kept"), values.add("kept", -5), values.add("kept", 2, ttl)));
    assertEquals(7L, values.add("expiring", 7, ttl));
    eventually(() -> values.get("expiring"), Optional::isEmpty);
    assertEquals("-2", values.get("kept").get().text());
  }

  @Test
  void transactionRefusesASecondGuardAndKeepsTheFirst() {
    var transaction = a.values().transaction().guard(new Guard("lost", 1))
        .guard(new Guard("lost", 1)).put("guarded twice", "v");
    assertThrows(IllegalArgumentException.class, () -> transaction.guard(new Guard("other", 1)));
    assertThrows(IllegalArgumentException.class, () -> transaction.guard(new Guard("lost", 2)));
    assertThrows(IllegalArgumentException.class, () -> transaction.guard(null));
    fails("lock_lost", transaction::commit);
  }

  @Test
  void staleReadsReturnTheNodesCopy() {
    a.values().put("stale", "v");
    assertEquals("v", a.values().stale().get("stale").orElseThrow().text());
    assertEquals(List.of("stale"), a.values().stale(LONG).keys("stale").toList());
  }

  @Test
  void settingKeepsItsValueIfTheStoredOneCannotBeDecoded() throws Exception {
    var errors = new LinkedBlockingQueue<CoterieException>();
    try (var c = builder("a").onError(errors::add).connect()) {
      Config<Integer> limit =
          c.config("limit", 1, Codec.text(0, String::valueOf, Integer::valueOf));
      assertEquals(1, limit.get());
      limit.set(2);
      c.values().put("limit", "many");
      assertTrue(next(errors).getCause() instanceof NumberFormatException && limit.get() == 2);
      c.values().put("limit", "3");
      eventually(limit::get, value -> value == 3);
      fails("bad_argument", () -> c.caches().getCache("plain", key -> key).put("k", "v"));
    }
  }

  @Test
  void slowSubscriberGetsWhatItRequestsOffTheIoThread() throws Exception {
    var seen = new LinkedBlockingQueue<Object>();
    var quick = new LinkedBlockingQueue<ValueEvent>();
    try (var c = at("b"); var other = c.values().watchKey("slow/19").listen(quick::add)) {
      c.values().watch("slow/", a.values().put("mark", "")).subscribe(into(seen));
      var subscription = (Flow.Subscription) next(seen);
      for (int i = 0; i < 20; i++) {
        a.values().put("slow/" + i, "x".repeat(200_000));
      }
      eventually(() -> next(quick).key(), "slow/19"::equals);
      assertTrue(seen.isEmpty());
      for (int i = 0; i < 20; i++) {
        subscription.request(1);
        assertEquals("slow/" + i, ((ValueEvent) next(seen)).key());
      }
    }
    assertEquals("complete", seen.poll());
    fails("bad_name", () -> b.journal("No Name").follow().listen(event -> { }));
  }

  @Test
  void listenerIsUnregisteredAndQuestionsAreAnswered() throws Exception {
    var heard = new LinkedBlockingQueue<Message>();
    Consumer<Message> listener = heard::add;
    var listening = b.messaging().registerListener("m", listener);
    a.messaging().publish("m", BINARY);
    assertArrayEquals(BINARY, next(heard).bytes());
    b.messaging().unregisterListener("m", listener);
    assertTrue(listening.ended().isSet());
    try (var answering = b.questions().answer("echo", Questions.Question::bytes)) {
      assertArrayEquals(BINARY, a.questions().ask("b", "echo", BINARY, LONG).bytes());
      assertEquals(List.of("nobody", "answered", "nobody"), a.questions()
          .askAll("echo", BINARY, LONG).stream().map(Questions.Answer::result).toList());
    }
  }

  @Test
  void ownMessagesLeaveNoGapInAListenersNumbers() throws Exception {
    var heard = new LinkedBlockingQueue<Message>();
    beside(() -> named.messaging().registerListener("m", heard::add));
    var from = "'sender':'a','boot':'1','body':'',";
    mock.expect("GET", "messages").reply(asked -> asked.stream(from + "'type':'message','seq':1",
        from + "'type':'omitted','seq':2", from + "'type':'message','seq':3"));
    assertEquals(List.of(1L, 2L), List.of(next(heard).seq(), next(heard).seq()));
  }

  @Test
  void listenerThatThrowsAnErrorStaysSubscribed() throws Exception {
    var heard = new LinkedBlockingQueue<String>();
    a.messaging().watch("errors").listen(message -> {
      heard.add(message.text());
      throw new LinkageError("expected by the test");
    });
    for (var text : List.of("1", "2")) {
      a.messaging().publish("errors", text);
      assertEquals(text, next(heard));
    }
  }

  @Test
  void memberWatchRestartsWithASnapshotUntilItIsRefused() throws Exception {
    var seen = new LinkedBlockingQueue<MemberEvent>();
    var watch = beside(() -> plain.watchMembers().listen(seen::add));
    var empty = "'type':'members','items':[]";
    mock.next().stream(empty, "'type':'member','change':'new','member':{'role':'voter','lag':3,"
        + "'broken_links':[{'to':'b','tcp':true,'one_way':true,'text':'t'}]}").cut();
    mock.next().stream(empty).cut();
    mock.next().refuse(403, "not_allowed", "no", "permission denied");
    var snapshot = next(seen);
    var change = next(seen);
    assertEquals(MemberEvent.Kind.UPDATED, change.kind());
    assertEquals(Member.Role.VOTER, change.member().typedRole());
    assertEquals(3L, change.member().lag().getAsLong());
    assertEquals(new Member.BrokenLink("b", true, false, true, "t"),
        change.member().brokenLinks().get(0));
    assertEquals(snapshot, next(seen));
    eventually(() -> done(watch).failure().isPresent());
    assertEquals("not_allowed", done(watch).failure().get().code());
  }

  @Test
  void operatorManagesTokensTagsAndTheCluster() throws Exception {
    var admin = a.admin();
    var token = new Admin.Token("managed", "read", List.of("shop/"),
        Optional.of(Instant.parse("2199-01-01T00:00:00Z")));
    assertTrue(admin.createToken(token).startsWith("cot_managed_")
        && admin.tokens().contains(token));
    admin.revokeToken("managed");
    assertFalse(admin.tokens().contains(token));
    var changes = new LinkedBlockingQueue<MemberEvent>();
    try (var watch = a.watchMembers().listen(changes::add)) {
      assertEquals(Member.State.ALIVE, next(changes).members().get(0).typedState());
      admin.changeNodeTags(Map.of("rack", "7"), List.of());
      eventually(() -> next(changes).kind(), MemberEvent.Kind.TAGS_CHANGED::equals);
    }
    eventually(a::members, all -> all.stream().anyMatch(one -> "7".equals(one.tags().get("rack"))));
    admin.changeNodeTags(Map.of(), List.of("rack"));
    eventually(a::members, all -> all.stream().noneMatch(one -> one.tags().containsKey("rack")));
    admin.holdFeatureLevel(false);
    a.instance().register();
    assertTrue(b.instances().stream().anyMatch(one -> one.instance().equals(a.instance().name())));
    fails("not_found", () -> admin.removeMember("nobody"));
    fails("not_found", () -> admin.transferLeadership("nobody"));
    var events = admin.events(0);
    assertEquals(events.get(events.size() - 1),
        admin.events(events.get(events.size() - 2).index()).get(0));
  }

  @Test
  void directoriesAreValidatedAndMustBeAvailable() throws Exception {
    var logs = a.dataDirectory("logs");
    assertEquals(FOLDER.resolve("a/logs").toRealPath(), logs.toRealPath());
    assertEquals(a.dataDirectory(""), logs.getParent());
    assertThrows(IllegalArgumentException.class, () -> a.dataDirectory("export"));
    fails("no_shared_home", () -> a.sharedDirectory("export"));
    var remote = beside(() -> fails("unavailable", () -> named.dataDirectory("logs")));
    mock.expect("GET", "directories").reply(one -> one.answer("{'data':null}"));
    done(remote);
  }

  @Test
  void largeAtomicFileLeavesNoNativeBufferOfItsSize() throws Exception {
    var content = new byte[(16 << 20) + 1];
    new Random(1).nextBytes(content);
    var file = FOLDER.resolve("large");
    long before = nativeBytes();
    AtomicFiles.atomicWrite(file, content);
    assertArrayEquals(content, AtomicFiles.atomicRead(file));
    assertTrue(nativeBytes() - before < content.length / 2);
  }

  private static long nativeBytes() {
    return ManagementFactory.getPlatformMXBeans(BufferPoolMXBean.class).stream()
        .mapToLong(BufferPoolMXBean::getTotalCapacity).sum();
  }

  private static Flow.Subscriber<Object> into(BlockingQueue<Object> seen) {
    return new Flow.Subscriber<>() {
      @Override
      public void onSubscribe(Flow.Subscription subscription) {
        seen.add(subscription);
      }

      @Override
      public void onNext(Object event) {
        seen.add(Thread.currentThread().getName().equals("coterie-io") ? "on the loop" : event);
      }

      @Override
      public void onError(Throwable why) {
        seen.add(why);
      }

      @Override
      public void onComplete() {
        seen.add("complete");
      }
    };
  }
}
