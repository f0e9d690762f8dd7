package coterie;

import coterie.internal.Log;
import coterie.internal.Loop;
import coterie.internal.transport.Transport;
import java.time.Duration;
import java.util.Map;
import java.util.Objects;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.Condition;

/**
 * Provides distributed locks that implement {@link java.util.concurrent.locks.Lock}. A lock is
 * released automatically if the thread that holds it exits. This class is thread-safe.
 */
public final class LockService {
  private final Client client;
  private final Transport transport;
  private final Map<Owner, Owned> owned = new ConcurrentHashMap<>();

  private record Owner(String name, Thread thread) { }

  /** Gives its lock back when its thread has ended. */
  private final class Owned {
    private final Owner owner;
    private final Hold hold;
    private final Loop.Timer look = transport.loop().timer(this::look);
    private long count = 1;

    Owned(Owner owner, Hold hold) {
      this.owner = owner;
      this.hold = hold;
    }

    void look() {
      if (owner.thread().isAlive()) {
        look.setIn(TimeUnit.SECONDS.toNanos(1));
      } else if (owned.get(owner) == this) {
        transport.threads().execute(() -> {
          Log.warn("releasing lock " + owner.name() + " because thread "
              + owner.thread().getName() + " exited without unlocking it", null);
          release();
        });
      }
    }

    void release() {
      owned.remove(owner);
      transport.loop().post(look::cancel);
      try {
        hold.close();
      } catch (LockLostException e) {
        Log.warn("a lock was lost before unlock()", e);
      }
    }
  }

  LockService(Client client) {
    this.client = client;
    transport = client.transport();
  }

  /**
   * Returns the cluster-wide lock with this name, without acquiring it. A lock uses no cluster
   * resources until it is acquired.
   */
  public ClusterLock getLockForName(String name) {
    return new Named(Objects.requireNonNull(name, "name"));
  }

  private final class Named implements ClusterLock {
    private final String name;

    Named(String name) {
      this.name = name;
    }

    @Override
    public void lock() {
      if (!reenters()) {
        own(asking(null).acquireUninterruptibly());
      }
    }

    @Override
    public void lockInterruptibly() throws InterruptedException {
      take(null);
    }

    @Override
    public boolean tryLock() {
      try {
        return reenters() || own(asking(Duration.ZERO).acquireUninterruptibly());
      } catch (CoterieException e) {
        return Acquisition.emptyIfHeld(e).isPresent();
      }
    }

    @Override
    public boolean tryLock(long time, TimeUnit unit) throws InterruptedException {
      try {
        return take(Duration.ofNanos(unit.toNanos(time)));
      } catch (CoterieException e) {
        return Acquisition.emptyIfHeld(e).isPresent();
      }
    }

    @Override
    public void unlock() {
      var mine = mine();
      if (--mine.count == 0) {
        mine.release();
      }
    }

    @Override
    public Condition newCondition() {
      throw new UnsupportedOperationException("cluster locks do not support newCondition()");
    }

    @Override
    public boolean isHeldByCurrentThread() {
      var mine = owned.get(me());
      return mine != null && mine.hold.isValid();
    }

    @Override
    public Hold hold() {
      return mine().hold;
    }

    private boolean take(Duration patience) throws InterruptedException {
      if (Thread.interrupted()) {
        throw new InterruptedException();
      }
      return reenters() || own(asking(patience).acquire());
    }

    private Acquisition asking(Duration patience) {
      return new Acquisition(client, name, new LockOptions(), patience);
    }

    private boolean reenters() {
      var mine = owned.get(me());
      if (mine == null) {
        return false;
      }
      if (!mine.hold.isValid()) {
        throw new LockLostException("lock " + name + " was lost: unlock it before relocking", null);
      }
      mine.count++;
      return true;
    }

    private boolean own(Hold hold) {
      var mine = new Owned(me(), hold);
      owned.put(mine.owner, mine);
      transport.loop().post(mine::look);
      return true;
    }

    private Owned mine() {
      var mine = owned.get(me());
      if (mine == null) {
        throw new IllegalMonitorStateException("the current thread does not hold lock " + name);
      }
      return mine;
    }

    private Owner me() {
      return new Owner(name, Thread.currentThread());
    }
  }
}
