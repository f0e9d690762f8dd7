package coterie;

import static coterie.Kit.LONG;
import static coterie.Kit.beside;
import static coterie.Kit.done;
import static coterie.Kit.fails;
import static coterie.Kit.holds;
import static coterie.Kit.same;
import static coterie.Kit.test;

/** A node that says nothing. That takes 15 s to show, so other tests run meanwhile. */
final class Silence {
  private Silence() { }

  /** Gives what is to be done at the end. */
  static Kit.Body begin() throws Exception {
    var silent = new Mock();
    var other = new Mock();
    var client = Coterie.builder().addresses(silent.path.toString(), other.path.toString())
        .sessions(false).timeout(LONG).connect();
    var lock = beside(() -> client.lock("x"));
    var stream = silent.next()
        .stream("'type':'held','name':'x','fence':'1','valid_ms':999999,'at_ms':0");
    var held = done(lock);
    var read = beside(client::status);
    silent.next();
    var answered = beside(() -> {
      other.next().answer("{'node':'other'}");
      return null;
    });
    return () -> {
      try (client;
          silent;
          other) {
        test("a read at a silent node goes on to the next", () -> {
          done(answered);
          same(done(read).node(), "other");
        });
        test("a hold whose stream is silent is lost, but only its owner closes it", () -> {
          holds(held.lost().await(LONG));
          stream.say("'type':'beat'");
          fails(LockLostException.class, held::close);
        });
      }
    };
  }
}
