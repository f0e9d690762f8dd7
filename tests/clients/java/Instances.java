package coterie;

import static coterie.Kit.FOLDER;
import static coterie.Kit.LONG;
import static coterie.Kit.at;
import static coterie.Kit.eventually;
import static coterie.Kit.fails;
import static coterie.Kit.holds;
import static coterie.Kit.next;
import static coterie.Kit.same;
import static coterie.Kit.test;

import coterie.internal.transport.Request;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.Semaphore;
import java.util.concurrent.atomic.AtomicInteger;

/** Sessions and instances, against real nodes. */
final class Instances {
  private static final List<Instance.State> CYCLE = List.of(Instance.State.PASSIVATING,
      Instance.State.PASSIVE, Instance.State.ACTIVATING, Instance.State.ACTIVE);

  private Instances() { }

  static void run() {
    try (var other = at("b")) {
      identity(other);
      requests(other);
      localJobs(other);
      results(other);
      lifecycle(other);
      passiveNodes(other);
      cursors(other);
    }
  }

  private static void identity(Coterie other) {
    test("an instance is listed and watched until it closes", () -> {
      var seen = new LinkedBlockingQueue<List<InstanceInfo>>();
      try (var watch = other.watchInstances("shop").listen(seen::add)) {
        same(next(seen), List.of());
        try (var web = Kit.builder("b").tags(Map.of("zone", "x")).advertise("web:80")
            .jobConcurrency(2)
            .connect(Map.of("COTERIE_APP", "shop", "COTERIE_INSTANCE", "web-1"), FOLDER)) {
          web.instance().register();
          same(next(seen).get(0).instance(), "web-1");
          web.lock("listed");
          web.queue("send-mail").work(1, work -> Result.done());
          var info = other.instances("shop").get(0);
          same(List.of(info.address(), info.tags(), info.state(), info.locks(), info.queues()),
              List.of("web:80", Map.of("zone", "x"), "active", List.of("listed"),
                  List.of("send-mail")));
          holds(other.instances().stream().anyMatch(one -> one.session().equals(info.session())));
        }
        eventually(() -> next(seen).isEmpty());
      }
    });
    test("invalid session options are refused, and the environment can disable sessions", () -> {
      var invalid = IllegalArgumentException.class;
      fails(invalid, () -> Kit.builder("a").sessionTtl(Duration.ofSeconds(1)));
      fails(invalid, Kit.builder("a").application("a/b")::connect);
      fails(invalid, () -> Kit.builder("a").connect(Map.of("COTERIE_SESSIONS", "maybe"), FOLDER));
      try (var plain = Kit.builder("a").connect(Map.of("COTERIE_SESSIONS", "false"), FOLDER)) {
        fails("not_found", plain.instance()::register);
        holds(!plain.instance().name().equals(other.instance().name()));
      }
    });
  }

  private static void requests(Coterie other) {
    test("every instance at one node answers a request", () -> {
      try (var one = Kit.builder("a").instance("1").connect();
          var two = Kit.builder("a").instance("2").connect()) {
        one.questions().answer("who", question -> Request.utf8("one"));
        two.questions().answer("who", question -> Request.utf8("two"));
        same(other.questions().askInstances("who", new byte[0], LONG).stream()
            .map(reply -> reply.instance().orElseThrow() + " " + reply.answer().text()).toList(),
            List.of("default/1 one", "default/2 two"));
      }
    });
  }

  private static void localJobs(Coterie other) {
    test("a local job keeps its interval across pages, and pauses while passive", () -> {
      try (var client = at("a")) {
        var times = new LinkedBlockingQueue<Long>();
        var config = JobConfig.local().every(Duration.ofMillis(100));
        client.scheduler().scheduleLocal("tick", config, run -> {
          times.add(run.scheduled().toEpochMilli());
          return Result.done();
        });
        fails("exists", () -> client.scheduler().scheduleLocal("tick", config, r -> Result.done()));
        long first = next(times);
        for (long last = first; last - first <= 10_000;) {
          long time = next(times);
          holds(time > last && (time - first) % 100 == 0);
          last = time;
        }
        client.instance().passivate();
        var skipped = new Semaphore(0);
        holds(client.scheduler().scheduleLocal("once", JobConfig.local().at(Instant.now()), run -> {
          skipped.release();
          return Result.done();
        }).ended().await(LONG));
        same(skipped.availablePermits(), 0);
        times.clear();
        client.instance().activate();
        next(times);
      }
    });
    test("a local job that is overdue runs once, and invalid ones are refused", () -> {
      var runs = new LinkedBlockingQueue<Map<String, Object>>();
      Handler<Scheduler.Run> handler = run -> Result.done("" + runs.add(run.parameters()));
      var jobs = other.scheduler();
      var once = JobConfig.local().at(Instant.now().minus(LONG)).withParameters(Map.of("n", 1));
      holds(jobs.scheduleLocal("once", once, handler).ended().await(LONG));
      same(List.copyOf(runs), List.of(Map.of("n", 1L)));
      fails("bad_cron", () -> jobs.scheduleLocal("bad", JobConfig.local().cron("x"), handler));
      fails(IllegalArgumentException.class,
          () -> jobs.scheduleLocal("bad", once.rerunIfLost(), handler));
    });
  }

  private static void results(Coterie other) {
    test("a result for a removed job leaves the session intact", () -> {
      var removed = new LinkedBlockingQueue<Boolean>();
      var jobs = other.scheduler();
      try (var held = other.lock("removed");
          var runner = jobs.registerJobRunner("removed", run -> {
            jobs.unscheduleJob("removed");
            removed.add(true);
            return Result.done();
          })) {
        jobs.putJob("removed", JobConfig.forJobRunnerKey("removed").every(Duration.ofSeconds(1)));
        next(removed);
        runner.close();
        holds(held.isValid());
      }
    });
    test("a session accepts results with the longest message", () -> {
      var result = Result.reject(Character.toString(0x1F600).repeat(2000));
      try (var worker = other.queue("verbose").work(1, work -> result);
          var runner = other.scheduler().registerJobRunner("verbose", run -> result)) {
        other.queue("verbose").add("entry");
        other.scheduler().putJob("verbose", JobConfig.forJobRunnerKey("verbose").every(LONG));
        other.scheduler().runNow("verbose");
        eventually(() -> other.queue("verbose").deadLetters().count() == 1);
        eventually(() -> other.scheduler().history("verbose", 9).stream()
            .anyMatch(run -> run.message().startsWith(Character.toString(0x1F600))));
        other.scheduler().unscheduleJob("verbose");
      }
    });
  }

  private static void lifecycle(Coterie other) {
    var builder = Kit.builder("a").application("life").instance("1").drain(Duration.ofMillis(200));
    test("passivation drains and releases, and activation clears the caches", () -> {
      try (var client = builder.connect()) {
        var states = new CopyOnWriteArrayList<Instance.State>();
        client.instance().onState(states::add);
        var loads = new AtomicInteger();
        var cached = client.caches().getCachedReference("life", loads::incrementAndGet);
        var taken = new LinkedBlockingQueue<WorkQueue.Work>();
        client.queue("life").add("entry");
        client.queue("life").work(1, work -> {
          taken.add(work);
          work.stop().await();
          return Result.requeue();
        });
        var first = next(taken);
        var held = client.lock("life");
        client.instance().passivate();
        holds(!client.instance().active() && first.stop().isSet());
        holds(held.ending().isSet() && held.lost().isSet());
        other.lock("life").close();
        fails("passive", () -> client.lock("life"));
        int before = cached.get();
        holds(taken.isEmpty());
        client.instance().activate();
        holds(client.instance().active() && cached.get() > before);
        same(next(taken).entry().attempt(), 1);
        eventually(() -> states.equals(CYCLE));
        other.admin().passivateInstance("life", "1");
        eventually(() -> !client.instance().active());
      }
    });
  }

  private static void passiveNodes(Coterie other) {
    test("a passive node pauses only clients that follow it or have no other node", () -> {
      var following = Kit.builder("ab").followNode(true);
      try (var follower = following.connect();
          var alone = at("a");
          var free = at("ab")) {
        var states = new CopyOnWriteArrayList<Instance.State>();
        follower.instance().onState(states::add);
        follower.instance().register();
        alone.instance().register();
        var held = free.lock("free");
        var handled = new Semaphore(0);
        alone.admin().passivateNode(Duration.ofSeconds(1));
        try (var late = following.connect()) {
          fails("passive", () -> late.lock("late"));
          eventually(() -> states.size() == 2 && !alone.instance().active());
          try (var fresh = at("a")) {
            eventually(() -> {
              holds(!fresh.instance().acceptingRequests());
              return !fresh.instance().active();
            });
          }
          alone.queue("standby").work(1, work -> {
            handled.release();
            return Result.done();
          });
          other.queue("standby").add("entry");
          free.lock("elsewhere").close();
          same(handled.availablePermits(), 0);
        } finally {
          alone.admin().activateNode();
        }
        eventually(() -> states.equals(CYCLE) && handled.availablePermits() == 1);
        held.close();
      }
    });
  }

  private static void cursors(Coterie other) {
    test("each named instance processes every entry once, through any node", () -> {
      var first = new CopyOnWriteArrayList<Long>();
      var second = new CopyOnWriteArrayList<Long>();
      var ids = new ArrayList<Long>();
      for (var node : List.of("a", "c")) {
        try (var one = Kit.builder(node).instance("one").connect();
            var twin = Kit.builder("b").instance("one").connect();
            var two = Kit.builder(node).instance("two").connect()) {
          for (var client : List.of(one, one, twin, two)) {
            client.journal("cursors").process("c", 2, entries -> {
              entries.forEach(entry -> (client == two ? second : first).add(entry.id()));
              return Result.done();
            });
          }
          for (int i = 0; i < 5; i++) {
            ids.add(other.journal("cursors").append("t", "m"));
          }
          eventually(() -> first.size() >= ids.size() && second.size() >= ids.size());
          fails("bad_name", () -> one.journal("No Name").process("c", 1, all -> Result.done()));
        }
        same(List.of(first, second), List.of(ids, ids));
      }
    });
    test("a named instance peeks, counts, fails part of a batch and resets", () -> {
      try (var named = Kit.builder("a").instance("polling").connect()) {
        Management.pollJournal(named, "polled.named");
      }
    });
  }
}
