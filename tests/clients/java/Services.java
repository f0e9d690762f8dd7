package coterie;

import static coterie.Kit.LONG;
import static coterie.Kit.at;
import static coterie.Kit.beside;
import static coterie.Kit.done;
import static coterie.Kit.eventually;
import static coterie.Kit.fails;
import static coterie.Kit.holds;
import static coterie.Kit.next;
import static coterie.Kit.same;
import static coterie.Kit.test;

import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.Flow;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.Consumer;
import java.util.stream.IntStream;

/** Each service, in a cluster that is well. */
final class Services {
  private static final String ODD = "../a//b?c=%41&d+e #\u00e4\ud83d\ude00";
  private static final byte[] BINARY = {0, -1, 10, -128};

  private Services() { }

  static void run() {
    try (var a = at("a"); var b = at("b")) {
      locks(a, b);
      threadLocks(a, b);
      values(a, b);
      watches(a, b);
      standardNames(a);
      queues(a, b);
      journals(a, b);
      messages(a, b);
      jobs(a, b);
    }
  }

  private static void locks(Coterie a, Coterie b) {
    test("a lock has one owner, guards changes, and is free when close returns", () -> {
      var held = a.lock(ODD, new LockOptions().label("me").delay(LONG));
      same(held.name(), ODD);
      holds(b.tryLock(ODD).isEmpty());
      fails("held", () -> b.lock(ODD, new LockOptions().waitAtMost(Duration.ofMillis(50))));
      same(b.lockInfo(ODD).holders(), List.of(new LockInfo.Holder("a", held.fence(), "me")));
      holds(b.locks().anyMatch(lock -> lock.name().equals(ODD)));
      var guarded = new WriteOptions().guard(held.guard());
      a.values().put("guarded", "1", guarded);
      held.close();
      holds(!held.isValid() && !held.lost().isSet());
      try (var second = b.tryLock(ODD).orElseThrow()) {
        holds(second.fence() > held.fence());
        fails(LockLostException.class, () -> a.values().put("guarded", "2", guarded));
      }
    });
    test("shared locks and semaphores", () -> {
      var two = new LockOptions().permits(2);
      var shared = new LockOptions().shared();
      var all = List.of(a.lock("two", two), b.lock("two", two), a.lock("read", shared),
          b.lock("read", shared));
      holds(a.tryLock("two", two).isEmpty() && a.tryLock("read").isEmpty());
      all.forEach(Hold::close);
    });
    test("an election is watched from term to term", () -> {
      var seen = new LinkedBlockingQueue<Optional<Election.Leader>>();
      try (var watch = b.election("e").watch().listen(seen::add)) {
        same(next(seen), Optional.empty());
        try (var term = a.election("e").stand("first")) {
          same(next(seen), Optional.of(new Election.Leader("a", "first", term.fence())));
          same(b.election("e").leader().get().label(), "first");
          holds(b.election("e").tryStand("second", Duration.ZERO).isEmpty());
        }
        same(next(seen), Optional.empty());
      }
    });
    test("one thread serves 100 holds, and closing their client signals and frees them", () -> {
      var held = new ArrayList<Hold>();
      long loops = Kit.threads().stream().filter("coterie-io"::equals).count();
      try (var c = at("c")) {
        for (int i = 0; i < 100; i++) {
          held.add(c.lock("many" + i));
        }
        same(Kit.threads().stream().filter("coterie-io"::equals).count(), loops + 1);
      }
      holds(held.stream().allMatch(one -> one.lost().isSet()));
      a.tryLock("many7").orElseThrow().close();
      fails(LockLostException.class, held.get(0)::close);
    });
  }

  private static void threadLocks(Coterie a, Coterie b) {
    test("a Lock is reentrant, belongs to its thread, and its wait can be interrupted", () -> {
      var lock = a.lockService().getLockForName("t");
      lock.lock();
      holds(a.lockService().getLockForName("t").tryLock() && lock.isHeldByCurrentThread());
      lock.unlock();
      holds(!done(beside(lock::tryLock)));
      holds(!b.lockService().getLockForName("t").tryLock(10, TimeUnit.MILLISECONDS));
      done(beside(() -> fails(IllegalMonitorStateException.class, lock::unlock)));
      var thrown = new LinkedBlockingQueue<Exception>();
      var waiter = new Thread(() -> thrown.add(fails(InterruptedException.class,
          b.lockService().getLockForName("t")::lockInterruptibly)));
      waiter.start();
      eventually(() -> a.lockInfo("t").waiters() == 1);
      waiter.interrupt();
      next(thrown);
      lock.unlock();
      holds(!lock.isHeldByCurrentThread());
      // This thread ends without unlocking.
      holds(done(beside(() -> lock.tryLock(60, TimeUnit.SECONDS))));
      holds(lock.tryLock(60, TimeUnit.SECONDS));
      lock.unlock();
    });
  }

  private static void values(Coterie a, Coterie b) {
    var values = a.values();
    test("values of any name and bytes are put, compared and removed", () -> {
      long revision = values.put(ODD, BINARY);
      same(b.values().get(ODD).get().bytes(), BINARY);
      same(b.values().get(ODD).get().revision(), revision);
      same(values.list("../a//").findAny().get().bytes(), BINARY);
      holds(!values.compareAndPut(ODD, 0, "x") && values.compareAndPut(ODD, revision, ""));
      same(fails(OtherRevisionException.class,
          () -> values.remove(ODD, new WriteOptions().ifRevision(revision))).key(), ODD);
      holds(values.remove(ODD) && !values.remove(ODD) && values.get(ODD).isEmpty());
      values.put("brief", "x", new WriteOptions().ttl(Duration.ofMillis(1)));
      eventually(() -> values.get("brief").isEmpty());
      fails("limit", () -> values.put("large", new byte[5 << 20]));
      fails("bad_name", () -> values.get(""));
      fails(IllegalArgumentException.class, () -> values.get("\ud83d"));
    });
    test("a transaction is all or nothing, and a list has pages", () -> {
      var many = values.transaction().ifRevision("list/0", 0);
      IntStream.range(0, 250).forEach(i -> many.put("list/" + i, "v"));
      same(many.add("sum", 5).commit().result(), 5L);
      fails("other_revision", many::commit);
      same(b.values().list("list/").map(Value::key).distinct().count(), 250L);
      same(values.transaction().touch("sum", LONG).put("bytes", BINARY, LONG).remove("guarded")
          .removePrefix("list/").commit().result(), 250L);
      same(values.keys("list/").count(), 0L);
      holds(a.status().quorum() && a.members().size() == 3);
    });
  }

  private static void watches(Coterie a, Coterie b) {
    test("a subscriber gets what it asks for, off the loop, also far behind", () -> {
      var seen = new LinkedBlockingQueue<Object>();
      var quick = new LinkedBlockingQueue<ValueEvent>();
      try (var c = at("b"); var other = c.values().watchKey("slow/19").listen(quick::add)) {
        c.values().watch("slow/", a.values().put("mark", "")).subscribe(into(seen));
        var subscription = (Flow.Subscription) next(seen);
        for (int i = 0; i < 20; i++) {
          a.values().put("slow/" + i, "x".repeat(200_000));
        }
        eventually(() -> next(quick).key().equals("slow/19"));
        holds(seen.isEmpty());
        for (int i = 0; i < 20; i++) {
          subscription.request(1);
          same(((ValueEvent) next(seen)).key(), "slow/" + i);
        }
      }
      same(seen.poll(), "complete");
      fails("bad_name", () -> b.journal("No Name").follow().listen(event -> { }));
    });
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

  private static void standardNames(Coterie a) {
    var soon = Duration.ofMillis(10);
    test("retry counts an attempt, requeue does not, and reject dead-letters", () ->
        outcomes(a.queue("names.standard"),
            Result.retry("1"), Result.retry("2", soon), Result.requeue(), Result.reject("never")));
    test("again, back and failed keep their meanings", () ->
        outcomes(a.queue("names.released"),
            Result.again("1"), Result.again("2", soon), Result.back(), Result.failed("never")));
    test("maxEntries and maxBytes limit a queue, and keys expire after dedupWindow", () -> {
      var queue = a.queue("names.limits");
      queue.configure(new QueueOptions().maxEntries(2).maxBytes(1000).dedupWindow(soon));
      isFullFor("names.limits", "x".repeat(2000));
      long first = queue.add(new QueueItem("entry").key("k"));
      eventually(() -> queue.add(new QueueItem("entry").key("k")) != first);
      isFullFor("names.limits", "third");
    });
    test("campaign elects one leader, and invalidateTagged sends its tag", () -> {
      var election = a.election("names");
      var seen = new LinkedBlockingQueue<Invalidation>();
      try (var term = election.campaign("me");
          var watch = a.caches().watch("names").listen(seen::add)) {
        same(election.leader().orElseThrow().label(), "me");
        same(election.tryCampaign("other", Duration.ZERO), Optional.empty());
        a.caches().invalidateTagged("names", "red");
        eventually(() -> seen.stream()
            .anyMatch(one -> one.kind() == Invalidation.Kind.MARK && one.text().equals("red")));
      }
    });
  }

  // An add waits for room until its timeout. On a slow machine, it may time out in another way.
  private static void isFullFor(String queue, String message) throws Exception {
    try (var hasty = Kit.builder("a").timeout(Duration.ofSeconds(1)).connect()) {
      eventually(() -> fails(CoterieException.class, () -> hasty.queue(queue).add(message)).code()
          .equals("limit"));
    }
  }

  private static void outcomes(WorkQueue queue, Result... results) throws Exception {
    queue.configure(new QueueOptions().attempts(9).backoff(Duration.ofMillis(10), LONG));
    queue.add("entry");
    var attempts = new LinkedBlockingQueue<Integer>();
    try (var worker = queue.work(1, work -> {
      attempts.add(work.entry().attempt());
      return results[attempts.size() - 1];
    })) {
      eventually(() -> queue.deadLetters().anyMatch(e -> e.error().equals(Optional.of("never"))));
    }
    same(List.copyOf(attempts), List.of(1, 2, 3, 3));
  }

  private static void queues(Coterie a, Coterie b) {
    test("entries are done, repeated and put aside", () -> {
      var queue = a.queue("q");
      queue.configure(new QueueOptions().attempts(2).pauses(Duration.ofMillis(10), LONG));
      same(queue.add(new QueueItem("good").key(ODD)), queue.add(new QueueItem("good").key(ODD)));
      var ids = queue.addAll(List.of(new QueueItem("throws"), new QueueItem("bad").priority(9)));
      var calls = new AtomicInteger();
      try (var worker = b.queue("q").work(2, work -> {
        calls.incrementAndGet();
        holds(work.entry().fence() > 0);
        if (work.message().equals("throws")) {
          throw new IllegalStateException("half \ud83d");
        }
        return work.message().equals("good") ? Result.done() : Result.failed("no");
      })) {
        eventually(() -> queue.aside().count() == 2 && queue.info().get().taken() == 0);
      }
      same(calls.get(), 4);
      holds(queue.aside().anyMatch(entry -> entry.error().equals(Optional.of("no"))));
      holds(queue.retry(ids.get(0)) && queue.remove(ids.get(1)) && !queue.remove(ids.get(1)));
      holds(a.queues().stream().anyMatch(one -> one.name().equals("q") && one.length() == 1));
    });
    test("closing a worker lets it finish; after the drain it is stopped and hands back", () -> {
      var queue = a.queue("closing");
      queue.add("one");
      var began = new LinkedBlockingQueue<WorkQueue.Work>();
      try (var hasty = Coterie.builder().addresses(Kit.FOLDER.resolve("b").toString())
          .drain(Duration.ofMillis(500)).connect()) {
        hasty.queue("closing").work(1, work -> {
          began.add(work);
          Thread.sleep(LONG.toMillis());
          return Result.done();
        });
        eventually(() -> !began.isEmpty());
      }
      var first = next(began);
      holds(first.stop().isSet());
      var mayEnd = new CountDownLatch(1);
      var worker = (Worker) b.queue("closing").work(1, work -> {
        began.add(work);
        mayEnd.await();
        return Result.done();
      });
      same(next(began).entry().attempt(), first.entry().attempt());
      queue.add("two");
      worker.beginToEnd();
      mayEnd.countDown();
      worker.close();
      holds(worker.ended().isSet() && began.isEmpty());
      eventually(() -> queue.info().get().length() == 1 && queue.info().get().taken() == 0);
    });
  }

  private static void journals(Coterie a, Coterie b) {
    test("a journal is appended to once, read, and processed in parts", () -> {
      var items = IntStream.range(0, 5).mapToObj(i -> new Journal.Item("t", ODD + i)).toList();
      var ids = a.journal("j").append(items, "key", null);
      same(b.journal("j").append(items, "key", null), ids);
      eventually(() -> b.journal("j").read(0, 9).entries().size() == 5);
      var page = b.journal("j").read(0, 2);
      holds(page.more() && !page.gap() && page.after() == ids.get(1));
      same(page.entries().get(1).message(), ODD + 1);
      var journals = b.journals();
      fails(ArithmeticException.class, () -> journals.processEntries("j", "c", 3, LONG, all -> {
        throw new ArithmeticException();
      }));
      same(journals.processEntries("j", "c", 3, LONG, all -> Result.partial(all.get(1).id())), 2);
      same(journals.processEntries("j", "c", 2, LONG, all -> Result.done()), 2);
      var seen = new LinkedBlockingQueue<Long>();
      try (var worker = b.journal("j").process("c", 9, all -> {
        all.forEach(entry -> seen.add(entry.id()));
        return Result.done();
      })) {
        same(next(seen), ids.get(4));
        same(journals.enqueue("j", "t", "m"), next(seen));
      }
      same(journals.processEntries("j", "c", 9, Duration.ofMillis(50), all -> Result.done()), 0);
    });
  }

  private static void messages(Coterie a, Coterie b) {
    test("a registered listener hears other clients only, and questions are answered", () -> {
      var heard = new LinkedBlockingQueue<Message>();
      Consumer<Message> listener = heard::add;
      var listening = b.messaging().registerListener("m", listener);
      b.messaging().publish("m", "own");
      a.messaging().publish("m", BINARY);
      same(next(heard).bytes(), BINARY);
      b.messaging().unregisterListener("m", listener);
      holds(listening.ended().isSet());
      try (var answering = b.questions().answer("echo", Questions.Question::bytes)) {
        same(a.questions().ask("b", "echo", BINARY, LONG).bytes(), BINARY);
        same(a.questions().askAll("echo", BINARY, LONG).stream().map(Questions.Answer::result)
            .toList(), List.of("nobody", "answered", "nobody"));
      }
    });
    test("a cache forgets what another node removes, and what has no room", () -> {
      var loads = new AtomicInteger();
      Cache<Integer> cache = a.caches().getCache(ODD, key -> loads.incrementAndGet(),
          new CacheSettings().maxEntries(2));
      eventually(() -> cache.get(ODD).equals(cache.get(ODD)));
      var told = new LinkedBlockingQueue<Invalidation>();
      try (var watch = a.caches().watch(ODD).listen(told::add)) {
        for (Kit.Body forget : List.<Kit.Body>of(() -> b.caches().invalidateAndWait(ODD, ODD),
            () -> b.caches().invalidateMarked(ODD, "mark"), cache::removeAll,
            () -> holds(cache.get("1") < cache.get("2")))) {
          int before = cache.get(ODD);
          forget.run();
          eventually(() -> cache.get(ODD) != before);
        }
        eventually(() -> next(told).text().equals(ODD));
        eventually(() -> next(told).kind() == Invalidation.Kind.MARK);
      }
    });
  }

  private static void jobs(Coterie a, Coterie b) {
    test("a job is scheduled, paused, run, cancelled, remembered and removed", () -> {
      var jobs = a.scheduler();
      var parameters = Map.of("n", 1L, "list", List.of("x", "y"), "half", 0.5);
      var config = JobConfig.forJobRunnerKey("r").cron("0 0 0 1 1 ? 2199").zone("UTC")
          .onOverlap(JobConfig.Overlap.ALLOW).withParameters(parameters);
      holds(jobs.scheduleJob(ODD, config) && !jobs.scheduleJob(ODD, config));
      holds(!jobs.scheduleJob(ODD, config.rerunIfLost()) && jobs.putJob(ODD, config));
      fails("bad_cron", () -> jobs.putJob("bad", JobConfig.forJobRunnerKey("r").cron("x")));
      jobs.pause(ODD);
      holds(jobs.getJobDetails(ODD).get().paused());
      jobs.resume(ODD);
      var runs = new LinkedBlockingQueue<Scheduler.Run>();
      Handler<Scheduler.Run> runner = run -> {
        runs.add(run);
        return run.stop().await(LONG) ? Result.done("stopped") : Result.failed("no stop");
      };
      var running = b.scheduler().registerJobRunner("r", runner);
      fails("exists", () -> b.scheduler().registerJobRunner("r", runner));
      try (var other = at("b");
          var first = Kit.withoutSessions("b");
          var second = Kit.withoutSessions("b")) {
        other.scheduler().registerJobRunner("r", runner);
        first.scheduler().registerJobRunner("bound", runner);
        fails("exists", () -> second.scheduler().registerJobRunner("bound", runner));
      }
      eventually(() -> jobs.getJobsByJobRunnerKey("r").allMatch(Scheduler.Job::runnable));
      jobs.runNow(ODD);
      same(next(runs).parameters(), parameters);
      same(jobs.cancelRuns(ODD), 1);
      eventually(() -> jobs.history(ODD, 1).get(0).message().endsWith("stopped"));
      b.scheduler().unregisterJobRunner("r");
      holds(running.ended().isSet());
      jobs.unscheduleJob(ODD);
      holds(jobs.getJobDetails(ODD).isEmpty() && jobs.jobs().noneMatch(j -> j.id().equals(ODD)));
    });
  }
}
