package contract;

import static contract.Checks.also;
import static contract.Checks.check;
import static contract.Checks.need;
import static contract.Checks.use;
import static contract.Cluster.a;
import static contract.Cluster.b;
import static contract.Cluster.host;
import static contract.Cluster.neighbour;
import static contract.Tools.fails;
import static contract.Tools.failsToRun;
import static support.Waiting.eventually;

import coterie.Message;
import java.util.Optional;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.Consumer;

/** The checks of publish/subscribe. */
final class MessageChecks {
  private MessageChecks() { }

  static void run() {
    check("a message reaches the current listeners of others", MessageChecks::guide);
    check("a message names its sender", MessageChecks::sender);
    check("messages and channels have size limits", MessageChecks::limits);
    check("a stuck listener keeps few messages", MessageChecks::flood);
  }

  // This follows Jira's MessageConsumer, and Crowd's MyClusterMessages.
  private static void guide() throws Exception {
    var own = new CopyOnWriteArrayList<Message>();
    var got = new CopyOnWriteArrayList<Message>();
    var neighbour = neighbour();
    Consumer<Message> listener = got::add;
    a().messaging().publish("EXAMPLE", "too early");
    Thread.sleep(200);
    use(a().messaging().registerListener("EXAMPLE", own::add));
    b().messaging().registerListener("EXAMPLE", listener);
    use(b().messaging().registerListener("EXAMPLE", got::add));
    neighbour.messaging().registerListener("EXAMPLE", got::add);
    a().messaging().publish("EXAMPLE", "Action completed");
    Thread.sleep(400);
    need(own.isEmpty() && got.size() == 3 && got.stream()
        .allMatch(one -> one.text().equals("Action completed") && one.channel().equals("EXAMPLE")),
        got.size() + " deliveries, " + own.size() + " to the sender");
    b().messaging().unregisterListener("EXAMPLE", listener);
    a().messaging().publish("EXAMPLE", "hey");
    Thread.sleep(400);
    need(got.size() == 5, "called after unregistering");
    also(got.stream().allMatch(one -> one.instance().equals(Optional.of("default/n0"))),
        "the sending instance is " + got.get(0).instance());
  }

  private static void sender() throws Exception {
    var got = new CopyOnWriteArrayList<Message>();
    use(host(1).messaging().registerListener("senders", got::add));
    host(0).messaging().publish("senders", "1");
    host(0).messaging().publish("senders", "2");
    eventually(() -> got, all -> all.size() == 2);
    var first = got.get(0);
    need(first.sender().equals(host(0).instance().name()) && !first.boot().isEmpty()
        && first.instance().equals(Optional.of("default/n0"))
        && got.get(1).seq() == first.seq() + 1, "received " + got + " from " + first.instance());
  }

  private static void limits() {
    var messaging = a().messaging();
    messaging.publish("c".repeat(64), new byte[65_536]);
    need(failsToRun(() -> messaging.publish("c".repeat(65), "")).equals("limit")
        && failsToRun(() -> messaging.publish("c", new byte[65_537])).equals("limit"),
        "over the limit");
  }

  private static void flood() throws Exception {
    var stuck = new CountDownLatch(1);
    var seen = new AtomicInteger();
    use(a().messaging().watch("flood").listen(message -> {
      fails(() -> stuck.await(30, TimeUnit.SECONDS));
      seen.incrementAndGet();
    }));
    for (int i = 0; i < 500; i++) {
      a().messaging().publish("flood", "x".repeat(60_000));
    }
    stuck.countDown();
    Thread.sleep(1000);
    need(seen.get() > 0 && seen.get() < 500,
        "a stuck listener kept " + seen + " of 500 large messages");
  }
}
