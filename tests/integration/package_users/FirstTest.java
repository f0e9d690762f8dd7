import coterie.Coterie;
import coterie.Result;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;

/** A new user's first test: a managed node from the platform's jar, a lock and a queue. */
public final class FirstTest {
  private FirstTest() {}

  /** Needs the JVM option -ea. */
  public static void main(String[] arguments) throws Exception {
    var received = new CompletableFuture<String>();
    try (var cluster = Coterie.start()) {
      try (var held = cluster.lock("deploy")) {
        cluster.queue("mail").add("hello");
      }
      cluster.queue("mail").work(1, work -> {
        received.complete(work.message());
        return Result.done();
      });
      assert received.get(120, TimeUnit.SECONDS).equals("hello");
    }
  }
}
