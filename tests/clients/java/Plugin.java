package coterie;

import java.util.function.Consumer;

/** Uses the services at a node or, without an address, its own. It closes only its client. */
public final class Plugin implements Consumer<String> {
  @Override
  public void accept(String address) {
    try (var cluster = address == null ? ManagedExit.single("plugin").start()
        : Coterie.connect(address)) {
      cluster.lockService().getLockForName("plugin").lock();
      cluster.messaging().registerListener("plugin", message -> { });
      cluster.questions().answer("plugin", question -> new byte[0]);
      cluster.caches().getCache("plugin", key -> key).get("home");
    }
  }
}
