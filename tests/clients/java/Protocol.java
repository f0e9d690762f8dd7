package coterie;

import static coterie.Kit.LONG;
import static coterie.Kit.beside;
import static coterie.Kit.done;
import static coterie.Kit.eventually;
import static coterie.Kit.fails;
import static coterie.Kit.holds;
import static coterie.Kit.next;
import static coterie.Kit.same;
import static coterie.Kit.test;

import java.time.Duration;
import java.time.Instant;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.Semaphore;

/** The races of the session protocol, against a scripted node. */
final class Protocol {
  private static final String HELD = "'locks':[{'request':1,'fence':'7'}]";

  interface Script {
    void run(SessionMock mock, Coterie client) throws Exception;
  }

  private Protocol() { }

  static void run() {
    writes();
    windows();
    resends();
    passivation();
    locks();
    lapses();
    refusals();
    workers();
    cursors();
    nodes();
  }

  static void scripted(String what, Script script) {
    test(what, () -> {
      try (var mock = new SessionMock();
          var client = mock.builder().instance("i").drain(Duration.ofMillis(200)).connect()) {
        script.run(mock, client);
      }
    });
  }

  private static void writes() {
    scripted("an ambiguous write is retried with its number until it has an outcome", (mock, c) -> {
      var put = beside(() -> fails("other_revision", () -> c.values().put("k", "v")));
      var write = mock.expect("PUT", "values");
      write.expectRetryAfter(Mock.Asked::cut);
      write.expectRetryAfter(a -> a.raw("HTTP/1.1 502 Bad Gateway\r\nContent-Length: 0\r\n\r\n"));
      write.expectRetryAfter(a -> a.refuse(503, "no_quorum", "safe", ""));
      write.reply(a -> a.refuse(412, "other_revision", "no", "Coterie-Index: 5\r\n"));
      done(put);
      holds(write.attempts.stream().allMatch(a -> a.header("Coterie-Sequence").equals("1 0 0")));
      beside(() -> c.queue("q").add("m"));
      same(mock.expect("POST", "queues").sequence(), "2 1 0 automatic");
    });
    scripted("an uncommitted error after an ambiguous attempt abandons the write", (mock, c) -> {
      var put = beside(() -> fails("indeterminate", () -> c.values().put("k", "v")));
      var write = mock.expect("PUT", "values");
      write.expectRetryAfter(Mock.Asked::cut);
      write.reply(a -> a.refuse(403, "not_allowed", "no", ""));
      done(put);
      var item = new QueueItem("m").key("own");
      var add = beside(() -> fails("indeterminate", () -> c.queue("q").add(item)));
      same(mock.expect("POST", "queues").sequence(), "2 1 1");
      c.close();
      done(add);
      same(next(mock.closes).header("Coterie-Sequence"), "0 2 2");
    });
    scripted("a committed temporary limit is retried with a new number", (mock, c) -> {
      var put = beside(() -> c.values().put("k", "v"));
      mock.expect("PUT", "values")
          .reply(a -> a.refuse(429, "limit", "safe", "Coterie-Index: 5\r\nRetry-After: 1\r\n"));
      var second = mock.expect("PUT", "values");
      same(second.sequence(), "2 1 0");
      second.commit(6, "{'revision':6}");
      same(done(put), 6L);
    });
  }

  private static void windows() {
    scripted("only a put that was never sent continues in the next session", (mock, c) -> {
      mock.window = 1;
      var sent = beside(() -> fails("indeterminate", () -> c.values().put("sent", "v")));
      var first = mock.expect("PUT", "values/?name=sent");
      var revisions = new LinkedBlockingQueue<Long>();
      var caller = new Thread(() -> revisions.add(c.values().put("unsent", "v")));
      caller.start();
      eventually(() -> caller.getState() == Thread.State.WAITING);
      first.reply(a -> a.refuse(410, "session_ended", "no", ""));
      done(sent);
      var second = mock.expect("PUT", "values/?name=unsent");
      holds(!second.session().equals(first.session()));
      same(second.sequence(), "1 0 0");
      second.commit(9, "{'revision':9}");
      same(next(revisions), 9L);
    });
  }

  private static void resends() {
    scripted("an add is resent with its key and the index before its first attempt", (mock, c) -> {
      var put = beside(() -> c.values().put("k", "v"));
      mock.expect("PUT", "values").commit(7, "{'revision':7}");
      done(put);
      var add = beside(() -> c.queue("q").add("m"));
      var first = mock.expect("POST", "queues");
      same(first.first().option("resent_after"), "");
      c.instance().register();
      mock.awaitState(8, "'locks':[]");
      mock.ended.add(first.session());
      var second = mock.expect("POST", "queues");
      same(List.of(second.first().key(), second.sequence()), List.of(first.first().key(), "1 0 0"));
      same(next(mock.closes).header("Coterie-Sequence"), "0 2 2");
      mock.ended.add(second.session());
      var third = mock.expect("POST", "queues");
      same(second.first().option("resent_after") + third.first().option("resent_after"), "77");
      third.commit(9, "{'ids':[4]}");
      same(done(add), 4L);
    });
    scripted("a write is resent only after its lapsed session is closed", (mock, c) -> {
      mock.refusesCloses = true;
      var append = beside(() -> c.journal("j").append("t", "m"));
      mock.ended.add(mock.expect("POST", "journals").session());
      // This is more than the client tries for a session that no write waits for.
      eventually(() -> mock.closes.size() > 3);
      holds(mock.calls.isEmpty());
      mock.refusesCloses = false;
      mock.expect("POST", "journals").commit(9, "{'ids':[4]}");
      same(done(append), 4L);
    });
    var committed = "Coterie-Index: 5\r\n";
    Map.<String, SessionMock.Reply>of(
        "a lost lock", a -> a.refuse(409, "lock_lost", "no", committed),
        "a forgotten key", a -> a.refuse(504, "indeterminate", "no", committed),
        "an older node", a -> a.refuse(400, "bad_argument", "no", ""),
        "an older cluster", a -> a.refuse(404, "not_found", "no", "")
    ).forEach((cause, refusal) ->
        scripted("a resent append is indeterminate after " + cause, (mock, c) -> {
          var append = beside(() -> fails("indeterminate", () -> c.journal("j").append("t", "m")));
          mock.ended.add(mock.expect("POST", "journals").session());
          var resent = mock.expect("POST", "journals");
          same(resent.first().option("resent_after"), "1");
          resent.reply(refusal);
          done(append);
          holds(mock.calls.isEmpty());
        }));
  }

  private static void passivation() {
    scripted("a held lock gets the whole drain time of a passivation", (mock, c) -> {
      var lock = beside(() -> c.lock("x"));
      mock.expect("POST", "session/locks").commit(5, "{'fence':'7'}");
      var held = done(lock);
      var passivated = beside(() -> {
        c.instance().passivate(LONG.multipliedBy(2));
        return true;
      });
      mock.expect("PATCH", "session").commit(6, "{}");
      mock.setState(6, HELD + ",'active':false");
      holds(held.ending().await(LONG));
      holds(!held.lost().await(Duration.ofNanos(Lifecycle.GRACE).plusMillis(300)));
      beside(() -> {
        held.close();
        return true;
      });
      mock.expect("DELETE", "session/locks").commit(7, "{'released':true}");
      done(passivated);
    });
    for (boolean active : List.of(false, true)) {
      scripted("a due local job waits for the instance's state: active=" + active, (mock, c) -> {
        mock.available = false;
        mock.active = active;
        mock.setState(1, "'active':" + active);
        var runs = new Semaphore(0);
        var due = Instant.now();
        var job = beside(() -> c.scheduler().scheduleLocal("j", JobConfig.local().at(due), run -> {
          runs.release();
          return Result.done();
        }));
        var ended = done(job).ended();
        mock.available = true;
        holds(ended.await(LONG));
        same(runs.availablePermits(), active ? 1 : 0);
      });
    }
  }

  private static void locks() {
    scripted("a state that arrives before the response grants the lock", (mock, c) -> {
      var lock = beside(() -> c.lock("x"));
      var acquire = mock.expect("POST", "session/locks");
      mock.awaitState(6, HELD);
      mock.setState(5, "'locks':[]");
      acquire.commit(5, "{'fence':null}");
      var held = done(lock);
      same(held.fence(), 7L);
      mock.awaitState(7, HELD);
      holds(held.isValid());
      var closed = beside(() -> fails("lock_lost", held::close));
      var release = mock.expect("DELETE", "session/locks/?name=x&request=1");
      holds(!held.isValid());
      release.commit(8, "{'released':false}");
      done(closed);
    });
    scripted("a newer state overrides a grant, and an older state does not", (mock, c) -> {
      var lock = beside(() -> c.lock("x"));
      var acquire = mock.expect("POST", "session/locks");
      mock.awaitState(6, "'locks':[]");
      acquire.commit(5, "{'fence':'7'}");
      mock.expect("POST", "session/locks").commit(9, "{'fence':'8'}");
      var held = done(lock);
      same(held.fence(), 8L);
      mock.awaitState(8, "'locks':[]");
      holds(held.isValid());
      mock.setState(9, "'locks':[]");
      holds(held.lost().await(LONG));
      fails("lock_lost", held::close);
    });
    scripted("a grant that arrives after a passivation is released", (mock, c) -> {
      var lock = beside(() -> fails("passive", () -> c.lock("x")));
      var acquire = mock.expect("POST", "session/locks");
      mock.awaitState(6, HELD + ",'active':false");
      acquire.commit(5, "{'fence':'7'}");
      done(lock);
      mock.expect("DELETE", "session/locks/?name=x&request=1");
    });
    scripted("an abandoned acquire is voided, however many attempts that takes", (mock, c) -> {
      var lock = beside(() -> c.lock("x"));
      mock.expect("POST", "session/locks");
      lock.cancel(true);
      var release = mock.expect("DELETE", "session/locks/?name=x&request=1");
      same(release.sequence(), "2 1 1");
      release.expectRetryAfter(Mock.Asked::cut);
      mock.ended.add(release.session());
      next(mock.closes);
      beside(() -> c.values().put("k", "v"));
      same(mock.expect("PUT", "values").sequence(), "1 0 0");
    });
  }

  private static void lapses() {
    scripted("a renewal counts from its send, and a late one revives nothing", (mock, c) -> {
      mock.validMs = 3000;
      var lock = beside(() -> c.lock("x"));
      eventually(() -> {
        Optional.ofNullable(mock.calls.poll()).ifPresent(call -> call.commit(5, "{'fence':'7'}"));
        return lock.isDone();
      });
      var held = done(lock);
      mock.holdsRenewals = true;
      // Counted from their arrival, these slow renewals would keep the lock forever.
      while (!held.lost().await(Duration.ofMillis(10))) {
        var renewal = mock.heldRenewals.poll();
        if (renewal != null && !held.lost().await(Duration.ofMillis(1100))) {
          SessionMock.send(a -> a.answer("{'valid_ms':1500,'node_active':true}"), renewal);
        } else if (renewal != null) {
          SessionMock.send(a -> a.answer("{'valid_ms':600000,'node_active':true}"), renewal);
        }
      }
      same(next(mock.closes).json().asMap(), Map.of("started", List.of()));
      holds(!held.isValid());
      fails("lock_lost", held::close);
    });
    scripted("a waiter continues in the next session", (mock, c) -> {
      var lock = beside(() -> c.lock("x"));
      var first = mock.expect("POST", "session/locks");
      first.commit(5, "{'fence':null}");
      mock.ended.add(first.session());
      mock.expect("POST", "session/locks").commit(9, "{'fence':'8'}");
      same(done(lock).fence(), 8L);
    });
    scripted("a lapse stops handlers, lists started work, and registers again", (mock, c) -> {
      var stops = new LinkedBlockingQueue<Signal>();
      beside(() -> c.queue("q").work(1, work -> {
        stops.add(work.stop());
        work.stop().await();
        return Result.done();
      }));
      var first = mock.expect("PUT", "session/queues/?name=q&concurrency=1");
      first.commit(2, "{}");
      mock.deliver("started", "waiting");
      var stop = next(stops);
      mock.ended.add(first.session());
      holds(stop.await(LONG));
      same(next(mock.closes).json().list("started"), List.of("started"));
      holds(!mock.expect("PUT", "session/queues").session().equals(first.session()));
      holds(stops.isEmpty() && mock.calls.isEmpty());
    });
  }

  private static void refusals() {
    scripted("a release that is refused permanently ends the session", (mock, c) -> {
      beside(() -> {
        c.lock("x").close();
        return null;
      });
      mock.expect("POST", "session/locks").commit(5, "{'fence':'7'}");
      mock.expect("DELETE", "session/locks").reply(a -> a.refuse(403, "not_allowed", "no", ""));
      next(mock.closes);
    });
    scripted("a result that is refused permanently ends the session", (mock, c) -> {
      beside(() -> c.queue("q").work(1, work -> Result.done()));
      mock.expect("PUT", "session/queues").commit(2, "{}");
      mock.deliver("a");
      mock.expect("POST", "session/entries").reply(a -> a.refuse(403, "not_allowed", "no", ""));
      same(next(mock.closes).json().list("started"), List.of("a"));
    });
  }

  static List<String> results(SessionMock.Call call) {
    return call.first().json().objects("results", j -> j.text("ticket") + " " + j.text("what"));
  }

  private static void workers() {
    scripted("results are batched, and stopped or late deliveries are requeued", (mock, c) -> {
      var handled = new LinkedBlockingQueue<String>();
      var mayEnd = new Semaphore(2);
      var worker = beside(() -> c.queue("q").work(1, work -> {
        handled.add(work.message());
        mayEnd.acquire();
        return Result.done();
      }));
      mock.expect("PUT", "session/queues").commit(2, "{}");
      mock.awaitState(3, "'stop':['a']");
      mock.setState(2, "'stop':[]");
      mock.deliver("a");
      var first = mock.expect("POST", "session/entries/?name=q");
      same(results(first), List.of("a requeue"));
      mock.deliver("b", "c", "d");
      eventually(() -> handled.contains("d"));
      first.commit(4, "{}");
      var batch = mock.expect("POST", "session/entries");
      same(results(batch), List.of("b done", "c done"));
      batch.commit(5, "{}");
      mayEnd.release();
      mock.expect("POST", "session/entries").commit(6, "{}");
      ((Worker) done(worker)).beginToEnd();
      mock.expect("PUT", "session/queues/?name=q&concurrency=0").commit(9, "{}");
      done(worker).close();
      mock.deliver("e");
      same(results(mock.expect("POST", "session/entries")), List.of("e requeue"));
      same(List.copyOf(handled), List.of("b", "c", "d"));
    });
    test("a stream is closed if its finishing ticket reaches another node", () -> {
      try (var mock = new SessionMock();
          var c = mock.builder().drain(LONG.multipliedBy(2)).connect()) {
        var started = beside(() -> c.questions().answer("q", Questions.Question::bytes));
        var stream = mock.expect("POST", "work/questions").first()
            .stream("'type':'ready','ticket':'w.0'");
        var responder = (Worker) done(started);
        responder.beginToEnd();
        mock.expect("POST", "results").reply(a -> a.refuse(409, "lock_lost", "no", ""));
        eventually(() -> {
          SessionMock.send(a -> a.say("'type':'beat'"), stream);
          return responder.ended().isSet();
        });
      }
    });
    scripted("the workers of one queue share a registration", (mock, c) -> {
      var first = beside(() -> c.queue("q").work(2, work -> Result.done()));
      mock.expect("PUT", "session/queues/?name=q&concurrency=2").commit(2, "{}");
      beside(() -> c.queue("q").work(3, work -> Result.done()));
      mock.expect("PUT", "session/queues/?name=q&concurrency=5").commit(3, "{}");
      done(first).close();
      mock.expect("PUT", "session/queues/?name=q&concurrency=3").commit(4, "{}");
    });
  }

  private static void cursors() {
    scripted("a named instance waits for its cursor, and moves it past a gap", (mock, c) -> {
      var call = beside(() -> fails(GapException.class,
          () -> c.journals().processEntries("j", "c", 9, LONG, entries -> Result.done())));
      mock.expect("POST", "session/cursors")
          .reply(a -> a.refuse(409, "held", "no", "Coterie-Index: 2\r\n"));
      mock.expect("POST", "session/cursors").commit(3, "{'position':1,'trimmed':6}");
      mock.expect("PUT", "session/cursors/?name=j&consumer=c&position=6&release=true")
          .commit(4, "{}");
      same(done(call).gap(), new Journal.Gap(2, 6));
    });
  }

  private static void nodes() {
    scripted("the client's own messages leave no gap in a listener's numbers", (mock, c) -> {
      var heard = new LinkedBlockingQueue<Message>();
      beside(() -> c.messaging().registerListener("m", heard::add));
      var from = "'sender':'a','boot':'1','body':'',";
      mock.expect("GET", "messages").reply(a -> a.stream(from + "'type':'message','seq':1",
          from + "'type':'omitted','seq':2", from + "'type':'message','seq':3"));
      same(List.of(next(heard).seq(), next(heard).seq()), List.of(1L, 2L));
    });
    scripted("an older node gets neither session headers nor the client id", (mock, c) -> {
      mock.supported = false;
      fails("unavailable", c.instance()::register);
      fails("unavailable", () -> c.values().put("k", "v", new WriteOptions().ephemeral()));
      var put = beside(() -> {
        c.messaging().publish("m", "text");
        return c.values().put("k", "v");
      });
      mock.expect("POST", "messages/?name=m&client=")
          .reply(a -> a.refuse(400, "bad_argument", "no", "", "client is not known"));
      mock.expect("POST", "messages/?name=m&timeout_ms=").reply(a -> a.answer("{}"));
      var write = mock.expect("PUT", "values");
      same(write.session() + write.sequence(), "");
      write.reply(a -> a.answer("{'revision':3}"));
      same(done(put), 3L);
    });
    test("a client leaves a silent node, and returns when that node responds again", () -> {
      try (var first = new SessionMock();
          var second = new SessionMock();
          var c = first.builder().sessionTtl(Duration.ofSeconds(4))
              .addresses(first.node.path.toString(), second.node.path.toString()).connect()) {
        var status = beside(c::status);
        second.expect("GET", "status").reply(a -> a.answer("{'node':'second'}"));
        same(done(status).node(), "second");
        eventually(() -> {
          first.calls.forEach(call ->
              call.reply(a -> a.answer("{'node':'first','state':'active','quorum':true}")));
          return c.status().node().equals("first");
        });
        same(first.opens.get() + second.opens.get(), 0);
      }
    });
  }
}
