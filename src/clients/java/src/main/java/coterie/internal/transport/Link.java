package coterie.internal.transport;

import coterie.internal.Loop;
import java.io.EOFException;
import java.io.IOException;
import java.net.SocketAddress;
import java.net.StandardProtocolFamily;
import java.net.StandardSocketOptions;
import java.nio.ByteBuffer;
import java.nio.channels.SelectionKey;
import java.nio.channels.SocketChannel;
import javax.net.ssl.SSLException;

/** One connection: bytes in and out, on the loop. It is closed only by close(). */
final class Link implements Loop.Connection {
  private static final int READS_AT_A_TIME = 16;
  private static final int MOST_AT_ONCE = 256 << 10;

  private final Loop loop;
  private final SocketChannel channel;
  private SelectionKey key;
  private Tls tls;
  private User user;
  private ByteBuffer out = ByteBuffer.allocate(0);
  private long sentAt;
  private boolean connected;
  private boolean sentAll;
  private boolean paused;
  private boolean writeFailed;
  private boolean broken;

  /** Who has the link now: an exchange, or the pool. */
  interface User {
    void onBytes(ByteBuffer bytes) throws IOException;

    /** Reports that bytes were sent or received. */
    default void onProgress() { }

    /** Reports that the peer has closed the connection in an orderly way. onBroken() follows. */
    default void onEnd() throws IOException { }

    void onBroken(IOException why);
  }

  Link(Transport transport, Address address, SocketAddress to) throws IOException {
    loop = transport.loop();
    boolean isUnix = address.path() != null;
    channel = isUnix ? SocketChannel.open(StandardProtocolFamily.UNIX) : SocketChannel.open();
    try {
      channel.configureBlocking(false);
      if (!isUnix) {
        channel.setOption(StandardSocketOptions.TCP_NODELAY, true);
      }
      channel.connect(to);
      if (address.tls()) {
        tls = new Tls(transport.options().ssl(), address, channel,
            task -> loop.threads().execute(() -> {
              task.run();
              loop.postUrgent(this::pump);
            }));
      }
      key = loop.register(channel, this);
    } catch (IOException | RuntimeException e) {
      channel.close();
      throw new IOException(e.getMessage(), e);
    }
  }

  void giveTo(User next) {
    user = next;
    pause(false);
  }

  void send(ByteBuffer bytes) {
    out = bytes;
    sentAll = false;
    // The response cannot have arrived yet, but a TLS handshake needs reads to make progress.
    transfer(tls != null);
  }

  /** Not later than the first byte left. */
  long sentAt() {
    return sentAt;
  }

  /** A node does nothing for a request that it has not got whole. */
  boolean hasSentAll() {
    return sentAll;
  }

  /** Returns whether the socket has ever connected, regardless of TLS. */
  boolean hasConnected() {
    return connected;
  }

  /** Returns whether sending has begun, which implies that any TLS handshake is complete. */
  boolean hasSentAny() {
    return sentAll || out.position() > 0;
  }

  boolean isUsable() {
    return !broken && !writeFailed;
  }

  void pause(boolean is) {
    if (paused && !is) {
      loop.post(this::pump);
    }
    paused = is;
  }

  @Override
  public void pump() {
    transfer(true);
  }

  private void transfer(boolean mayRead) {
    try {
      if (broken) {
        return;
      }
      if (!channel.isConnected() && !channel.finishConnect()) {
        key.interestOps(SelectionKey.OP_CONNECT);
        return;
      }
      connected = true;
      int rounds = 0;
      while (!broken && step(mayRead)) {
        if (++rounds == READS_AT_A_TIME) {
          loop.post(this::pump);
          break;
        }
      }
      if (!broken) {
        boolean writes = !writeFailed && (tls == null ? out.hasRemaining() : tls.hasUnsent());
        boolean reads = !paused && (tls == null || !tls.isBusy());
        key.interestOps((writes ? SelectionKey.OP_WRITE : 0) | (reads ? SelectionKey.OP_READ : 0));
      }
    } catch (IOException e) {
      fail(e);
    } catch (RuntimeException e) {
      fail(new IOException("cannot parse the response: " + e, e));
    }
  }

  /** True when there may be more to do. */
  private boolean step(boolean mayRead) throws IOException {
    long steps = tls == null ? 0 : tls.steps();
    long transferred = tls == null ? 0 : tls.transferred();
    write();
    if (paused || !mayRead && !writeFailed) {
      return false;
    }
    var bytes = loop.buffer();
    int count = tls == null ? channel.read(bytes) : tls.read(bytes);
    // A failed write may have consumed the reset, which the read then mistakes for the end.
    if (count < 0 && !writeFailed) {
      user.onEnd();
    }
    if (count < 0 || count == 0 && writeFailed) {
      throw new EOFException("the connection was closed");
    }
    if (count > 0 || tls != null && tls.transferred() != transferred) {
      user.onProgress();
    }
    if (count > 0) {
      user.onBytes(bytes.flip());
    }
    if (tls != null) {
      return count > 0 || tls.steps() != steps;
    }
    // A short read has emptied the socket, and the selector reports whatever follows.
    return count == bytes.capacity() || writeFailed;
  }

  // A node that refuses a long body closes early, and its answer is still to be read.
  private void write() throws SSLException {
    if (out.position() == 0 && out.hasRemaining()) {
      sentAt = System.nanoTime();
    }
    try {
      if (tls != null) {
        tls.write(out);
      } else if (out.hasRemaining()) {
        // The channel copies all that it is offered, each time.
        var some = out.slice(out.position(), Math.min(out.remaining(), MOST_AT_ONCE));
        if (channel.write(some) > 0) {
          out.position(out.position() + some.position());
          user.onProgress();
        }
      }
      if (!sentAll && !out.hasRemaining() && (tls == null || !tls.hasUnsent())) {
        sentAll = true;
        out = ByteBuffer.allocate(0);
      }
    } catch (SSLException e) {
      throw e;
    } catch (IOException e) {
      writeFailed = true;
    }
  }

  @Override
  public void fail(IOException why) {
    if (!broken) {
      broken = true;
      // A failed connection attempt has already closed the channel and cancelled its key.
      if (key.isValid()) {
        key.interestOps(0);
      }
      user.onBroken(why);
    }
  }

  @Override
  public void close() {
    broken = true;
    try (channel) {
      if (tls != null && channel.isConnected()) {
        tls.close();
      }
    } catch (IOException e) {
      return;
    }
  }
}
