package coterie.testing;

import java.io.IOException;
import java.net.DatagramSocket;
import java.net.InetSocketAddress;
import java.net.ServerSocket;
import java.util.concurrent.ThreadLocalRandom;

/**
 * A loopback port that no other local cluster takes, even while its node is down. Nodes use even
 * ports, and a socket on the next odd port is the reservation.
 */
record ReservedPort(String address, DatagramSocket reservation) {
  private static final String HOST = "127.0.0.1";
  /** The range is below the ports that the kernel assigns to outgoing connections. */
  private static final int FIRST = 12_000;
  private static final int COUNT = 2_000;

  static ReservedPort reserve() {
    int offset = ThreadLocalRandom.current().nextInt(COUNT);
    IOException lastError = null;
    for (int i = 0; i < COUNT; i++) {
      try {
        return reserve(FIRST + 2 * ((offset + i) % COUNT));
      } catch (IOException e) {
        lastError = e;
      }
    }
    throw new IllegalStateException("cannot start a node: no port from " + FIRST + " to "
        + (FIRST + 2 * COUNT - 1) + " is free", lastError);
  }

  private static ReservedPort reserve(int port) throws IOException {
    var reservation = new DatagramSocket(new InetSocketAddress(HOST, port + 1));
    try (var tcp = new ServerSocket(); var udp = new DatagramSocket(null)) {
      tcp.bind(new InetSocketAddress(HOST, port));
      udp.bind(new InetSocketAddress(HOST, port));
    } catch (IOException e) {
      reservation.close();
      throw e;
    }
    return new ReservedPort(HOST + ":" + port, reservation);
  }

  void release() {
    reservation.close();
  }
}
