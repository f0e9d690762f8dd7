package coterie;

import static coterie.Kit.LONG;
import static coterie.Kit.beside;
import static coterie.Kit.done;
import static coterie.Kit.fails;
import static coterie.Kit.holds;
import static coterie.Kit.next;
import static coterie.Kit.same;

import java.util.List;
import java.util.Map;

/** The calls of 0.5.0 at a scripted node of 0.4.0. */
final class OlderVersions {
  private OlderVersions() { }

  static void run() {
    Protocol.scripted("a node that refuses the sender still gets the client id", (mock, c) -> {
      var published = beside(() -> {
        c.messaging().publish("m", "text");
        return true;
      });
      var first = mock.expect("POST", "messages/?name=m&client=");
      same(first.first().option("instance"), "default/i");
      first.reply(unknown("instance"));
      var second = mock.expect("POST", "messages/?name=m&client=");
      same(second.first().option("instance"), "");
      second.reply(a -> a.answer("{}"));
      done(published);
    });
    Protocol.scripted("a put becomes a plain invalidation", (mock, c) -> {
      var cache = c.caches().getCache("c", key -> "loaded",
          new CacheSettings().startInBackground().replicateViaCopy(Codec.text()));
      mock.expect("POST", "leases/caches/");
      var put = beside(() -> {
        cache.put("k", "v");
        return true;
      });
      mock.expect("PUT", "caches/").reply(a -> a.refuse(405, "other_method", "no", ""));
      var removal = mock.expect("DELETE", "caches/?name=c&key=k");
      same(removal.first().option("schema"), "");
      removal.reply(a -> a.answer("{}"));
      done(put);
    });
    Protocol.scripted("a postponement becomes a retry, and no failure is sent", (mock, c) -> {
      beside(() -> c.queue("q").work(1, work -> work.message().equals("1")
          ? Result.postpone(LONG, "later") : Result.reject("bad").causedBy(new Error())));
      mock.expect("PUT", "session/queues").commit(1, "{}");
      for (var wanted : List.of(
          Map.of("ticket", "1", "what", "retry", "message", "later", "pause_ms", 60_000L),
          Map.of("ticket", "2", "what", "reject", "message", "bad"))) {
        mock.deliver((String) wanted.get("ticket"));
        var call = mock.expect("POST", "session/entries");
        same(call.first().json().list("results"), List.of(wanted));
        call.commit(1, "{}");
      }
    });
    Protocol.scripted("other new calls name the version that they need", (mock, c) -> {
      for (Kit.Body call : List.<Kit.Body>of(c::plugins, () -> c.values().snapshot("p"),
          () -> c.queue("q").add(new QueueItem("m").attempts(1)),
          c.values().transaction().ifExists("k")::commit)) {
        var error = beside(() -> fails("unavailable", call));
        next(mock.calls).reply(unknown("field"));
        holds(done(error).getMessage().contains("upgrade all nodes to 0.5.0"));
      }
    });
  }

  private static SessionMock.Reply unknown(String name) {
    return asked -> asked.refuse(400, "bad_argument", "no", "",
        "\\u0027" + name + "\\u0027 is not known here. There are: client");
  }
}
