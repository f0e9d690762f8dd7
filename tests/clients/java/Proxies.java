package coterie;

import static coterie.Kit.LONG;
import static coterie.Kit.beside;
import static coterie.Kit.done;
import static coterie.Kit.fails;
import static coterie.Kit.holds;
import static coterie.Kit.next;
import static coterie.Kit.same;
import static coterie.Kit.test;
import static coterie.Mocks.mocked;

import java.time.Duration;
import java.util.List;
import java.util.concurrent.LinkedBlockingQueue;

/** Responses that do not come from a node, and slow links. */
final class Proxies {
  private static final String PROBLEM = "Content-Type: application/problem+json\r\n";
  private static final List<String> FOREIGN = List.of(
      response("429 Too Many Requests", "", "slow down"),
      response("404 Not Found", PROBLEM, "{'title':'no route','code':'not_found'}"),
      response("401 Unauthorized", PROBLEM, "<html>"),
      response("302 Found", "Location: /login\r\n", ""),
      response("200 OK", "ETag: '5f3-a1'\r\n", "<html>\n"),
      response("200 OK", "", "{'status':'ok'}\n"),
      response("200 OK", "ETag: '7'\r\nContent-Encoding: gzip\r\n", "{'revision':1}"),
      "HTTP/1.1 204 No Content\r\n\r\n");

  private Proxies() { }

  static void run() {
    for (int i = 0; i < FOREIGN.size(); i++) {
      var foreign = FOREIGN.get(i);
      var status = foreign.substring(9, 12);
      mocked("foreign response " + i + " with status " + status + " counts as lost", (node, c) -> {
        var read = c.values().getAsync("k");
        node.next().raw(foreign);
        node.next().raw(response("200 OK", "ETag: W/'7-gzip'\r\n", "v"));
        same(done(read).get().revision(), 7L);
        var write = c.values().putAsync("k", "v");
        node.next().raw(foreign);
        holds(Kit.failsLater("indeterminate", write).getMessage().contains("status " + status));
        var watch = beside(() -> c.values().watchKey("k").listen(event -> { }));
        node.next().raw(foreign);
        node.next().stream("'type':'reset'");
        done(watch);
      });
    }
    sessions();
    links();
  }

  private static String response(String status, String headers, String body) {
    return "HTTP/1.1 " + status + "\r\n" + headers + "Content-Length: " + body.length() + "\r\n\r\n"
        + body;
  }

  private static void sessions() {
    test("a proxy's errors end no worker or session, and reach the error handler", () -> {
      var errors = new LinkedBlockingQueue<CoterieException>();
      try (var mock = new SessionMock();
          var c = mock.builder().onError(errors::add).drain(Duration.ZERO).connect()) {
        var worker = beside(() -> c.queue("q").work(1, work -> Result.done()));
        mock.expect("PUT", "session/queues").commit(2, "{}");
        mock.deliver("a");
        var result = mock.expect("POST", "session/entries");
        result.reply(a -> a.raw(FOREIGN.get(1)));
        var error = next(errors);
        holds(error.code().equals("bad_answer") && error.getMessage().contains("status 404"));
        result.commit(3, "{}");
        mock.deliver("b");
        same(Protocol.results(mock.expect("POST", "session/entries")), List.of("b done"));
        holds(mock.closes.isEmpty() && !done(worker).ended().isSet());
      }
    });
  }

  private static void links() {
    test("a response that takes longer than an attempt's timeout makes progress", () -> {
      try (var node = new Mock(); var c = Coterie.builder().addresses(node.path.toString())
          .timeout(LONG).sessionTtl(Duration.ofSeconds(2)).connect()) {
        var settings = new CacheSettings().maxStaleness(Duration.ofMillis(500));
        var cache = beside(() -> c.caches().getCache("c", key -> key, settings));
        var text = response("200 OK", "", "{'lease':'1','valid_ms':500}");
        // The link delivers the response within a second, and the attempt allows 625 ms of silence.
        var link = beside(() -> {
          while (true) {
            var asked = node.asked.take();
            for (char next : text.toCharArray()) {
              SessionMock.send(a -> a.raw(String.valueOf(next)), asked);
              Thread.sleep(node.asked.isEmpty() ? 1000 / text.length() : 0);
            }
          }
        });
        try {
          done(cache);
        } finally {
          link.cancel(true);
        }
      }
    });
    test("a path prefix that no proxy removes is not mistaken for a missing key", () -> {
      try (var c = Coterie.builder().token(Kit.order("token prefix")).timeout(LONG)
          .addresses(System.getenv("PLAIN") + "/coterie/").connect()) {
        holds(fails("bad_answer", () -> c.values().get("k")).getMessage().contains("/coterie"));
      }
    });
  }
}
