package coterie.internal.transport;

import coterie.internal.Loop;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.util.ArrayDeque;
import java.util.Deque;
import java.util.HashMap;
import java.util.Map;
import java.util.concurrent.TimeUnit;

/** Connections between requests. One that its node has closed is dropped before it is reused. */
final class Pool {
  /** Each long wait needs a connection, and a servlet container has about 200 threads. */
  private static final int MOST_FOR_A_NODE = 256;
  /** Far below the node's two minutes, so that no request meets its close. */
  private static final long LONGEST_IDLE = TimeUnit.SECONDS.toNanos(30);
  /** Idle connections count toward a node's limit, so those beyond this number are closed early. */
  private static final int CORE_SIZE = 16;
  private static final long SURPLUS_IDLE = TimeUnit.SECONDS.toNanos(1);

  private final Loop loop;
  private final Map<Address, Deque<Idle>> idle = new HashMap<>();

  private final class Idle implements Link.User {
    private final Deque<Idle> among;
    private final Link link;
    private final Loop.Timer expiry = loop.timer(() -> onBroken(null));
    private final long since = System.nanoTime();

    Idle(Deque<Idle> among, Link link) {
      this.among = among;
      this.link = link;
    }

    @Override
    public void onBytes(ByteBuffer bytes) throws IOException {
      throw new IOException("received unexpected data on an idle connection");
    }

    @Override
    public void onBroken(IOException why) {
      expiry.cancel();
      among.remove(this);
      link.close();
    }
  }

  Pool(Loop loop) {
    this.loop = loop;
  }

  /** Null when there is none. */
  Link take(Address address) {
    var all = idle.get(address);
    while (all != null && !all.isEmpty()) {
      var one = all.pop();
      one.link.pump();
      if (one.link.isUsable() && System.nanoTime() - one.since < LONGEST_IDLE) {
        one.expiry.cancel();
        return one.link;
      }
      one.onBroken(null);
    }
    return null;
  }

  /** Closes the idle connections to this address. */
  void drop(Address address) {
    var all = idle.get(address);
    while (all != null && !all.isEmpty()) {
      all.pop().onBroken(null);
    }
  }

  void put(Address address, Link link) {
    var all = idle.computeIfAbsent(address, any -> new ArrayDeque<>());
    if (all.size() >= MOST_FOR_A_NODE) {
      link.close();
      return;
    }
    var one = new Idle(all, link);
    all.push(one);
    link.giveTo(one);
    one.expiry.setIn(all.size() > CORE_SIZE ? SURPLUS_IDLE : LONGEST_IDLE);
  }
}
