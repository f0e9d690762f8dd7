package coterie.internal;

import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.ByteBuffer;
import java.nio.channels.ByteChannel;
import java.nio.channels.ClosedSelectorException;
import java.nio.channels.SelectionKey;
import java.nio.channels.Selector;
import java.nio.channels.SocketChannel;
import java.util.List;
import java.util.function.BooleanSupplier;
import java.util.function.Consumer;

/**
 * Decides which thread waits for each of the loop's sockets. The I/O thread waits for all but one,
 * which it lends to the loop's guest, so that a response wakes only the thread that needs it.
 *
 * <p>The socket stays lent between calls. Nobody waits for it then, so its next user has to check
 * that it is still open. Only the loop may call a method, unless its comment says otherwise.
 */
public final class Sockets {
  /** For a heap buffer, the JDK would keep a direct one in each thread that has been a guest. */
  private final ByteBuffer direct = ByteBuffer.allocateDirect(64 << 10);
  private final Selector selector = Selector.open();
  private final Selector guestSelector;
  private final BooleanSupplier isGuest;
  /** The number of sockets with a short request. */
  private volatile int busy;
  /** Whether the latest short request began while another was in flight. */
  private volatile boolean hasOverlapped;
  private Socket lent;
  /** Whether the guest has to wait for the lent socket. */
  private boolean isAwaited;
  /** Whether a guest has changed a key, which only counts from the I/O thread's next selection. */
  private boolean hasChanged;
  /** Whether the guest's selector may have a cancelled key, which keeps a descriptor open. */
  private boolean hasCancelled;

  /** What a socket is used for. Only a short request is worth a guest's wait. */
  public enum Use { IDLE, SHORT, LONG }

  /** A connection that the loop serves. */
  public interface Connection {
    /** Writes and reads what is possible without waiting. */
    void pump();

    /** Reports to the connection's user that nothing more is read or written. */
    void fail(IOException why);

    void close();
  }

  /** A channel that does not block, so that an interrupt does not close it. */
  public final class Socket implements ByteChannel {
    private final SocketChannel channel;
    private final Connection connection;
    private final SelectionKey key;
    private SelectionKey guestKey;
    private boolean isBusy;

    private Socket(SocketChannel channel, Connection connection) throws IOException {
      this.channel = channel;
      this.connection = connection;
      key = channel.register(selector, 0, this);
    }

    /** Has the connection pumped as soon as one of these operations of SelectionKey is ready. */
    public void watch(int operations, Use use) throws IOException {
      setBusy(use == Use.SHORT);
      boolean mayLend = isGuest.getAsBoolean() && use != Use.LONG;
      if (mayLend && lent != this && use == Use.SHORT && !isAwaited) {
        lend();
      } else if (!mayLend && lent == this) {
        takeBack();
      }
      if (lent == this) {
        isAwaited = use == Use.SHORT;
        guestKey.interestOps(operations);
      } else {
        setOperations(operations);
      }
    }

    /** Stops waiting for the socket, which stays open. */
    public void ignore() {
      setBusy(false);
      if (lent == this) {
        takeBack();
      }
      setOperations(0);
    }

    @Override
    public int read(ByteBuffer to) throws IOException {
      int count = channel.read(direct.clear().limit(Math.min(to.remaining(), direct.capacity())));
      to.put(direct.flip());
      return count;
    }

    /** Writes until the buffer is empty or the socket is full. */
    @Override
    public int write(ByteBuffer from) throws IOException {
      int begin = from.position();
      do {
        int count = Math.min(from.remaining(), direct.capacity());
        direct.clear().put(0, from, from.position(), count).limit(count);
        from.position(from.position() + channel.write(direct));
      } while (from.hasRemaining() && !direct.hasRemaining());
      return from.position() - begin;
    }

    @Override
    public boolean isOpen() {
      return channel.isOpen();
    }

    @Override
    public void close() throws IOException {
      ignore();
      hasChanged |= isGuest.getAsBoolean();
      hasCancelled |= guestKey != null;
      channel.close();
    }

    private void setBusy(boolean is) {
      if (isBusy != is) {
        isBusy = is;
        hasOverlapped = is ? busy > 0 : hasOverlapped;
        busy += is ? 1 : -1;
      }
    }

    private void lend() throws IOException {
      if (guestKey == null) {
        guestKey = channel.register(guestSelector, 0);
      }
      takeBack();
      // The I/O thread need not wake for this change, because it skips the lent socket.
      key.interestOps(0);
      lent = this;
    }

    private void setOperations(int operations) {
      // A failed connection attempt has already closed the channel and cancelled its key.
      if (key.isValid() && key.interestOps() != operations) {
        key.interestOps(operations);
        hasChanged |= isGuest.getAsBoolean();
      }
    }
  }

  /** `isGuest` returns whether a guest is running the loop. */
  Sockets(BooleanSupplier isGuest) throws IOException {
    this.isGuest = isGuest;
    try {
      guestSelector = Selector.open();
    } catch (IOException e) {
      selector.close();
      throw e;
    }
  }

  public Socket register(SocketChannel channel, Connection connection) throws IOException {
    return new Socket(channel, connection);
  }

  List<Connection> connections() {
    return selector.keys().stream().map(key -> ((Socket) key.attachment()).connection).toList();
  }

  /** Returns whether the latest short request was alone and is over. Any thread may call this. */
  boolean isQuiet() {
    return busy == 0 && !hasOverlapped;
  }

  /** Returns the connection for which the guest has to wait, or null. */
  Connection awaited() {
    return isAwaited ? lent.connection : null;
  }

  /** Leaves a pending request to the I/O thread. */
  void onGuestLeft() {
    if (isAwaited) {
      takeBack();
    }
    dropCancelled();
  }

  boolean hasChanged() {
    return hasChanged;
  }

  /** Prepares select(). The guest's selector is only free while there is no guest. */
  void beforeSelect(boolean hasGuest) {
    hasChanged = false;
    if (!hasGuest) {
      dropCancelled();
    }
  }

  /** Blocks the I/O thread, outside the loop, for at most this many milliseconds. */
  void select(long millis) throws IOException {
    if (millis == 0) {
      selector.selectNow();
    } else {
      selector.select(millis);
    }
  }

  /** Passes each connection that select() has found ready to the action. */
  void forEachReady(Consumer<Connection> action) {
    for (var key : selector.selectedKeys()) {
      if (key.attachment() != lent) {
        action.accept(((Socket) key.attachment()).connection);
      }
    }
    selector.selectedKeys().clear();
  }

  /** Ends the current or next select(). Any thread may call this. */
  void wake() {
    selector.wakeup();
  }

  /** Blocks the guest, outside the loop, until its socket is ready or it is woken. */
  void selectAsGuest() throws IOException {
    try {
      guestSelector.select(key -> { });
    } catch (ClosedSelectorException e) {
      return;
    }
  }

  /** Ends the current or next selectAsGuest(). Any thread may call this. */
  void wakeGuest() {
    guestSelector.wakeup();
  }

  void close() throws IOException {
    try (selector) {
      guestSelector.close();
    }
  }

  private void dropCancelled() {
    if (hasCancelled && guestSelector.isOpen()) {
      hasCancelled = false;
      try {
        guestSelector.selectNow(key -> { });
      } catch (IOException e) {
        throw new UncheckedIOException(e);
      }
    }
  }

  private void takeBack() {
    if (isAwaited && !isGuest.getAsBoolean()) {
      wakeGuest();
    }
    if (lent != null && lent.isOpen()) {
      lent.setOperations(lent.guestKey.interestOps());
      lent.guestKey.interestOps(0);
    }
    isAwaited = false;
    lent = null;
  }
}
