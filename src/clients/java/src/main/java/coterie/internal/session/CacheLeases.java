package coterie.internal.session;

import coterie.internal.Problem;
import coterie.internal.transport.Address;
import coterie.internal.transport.Failure;
import coterie.internal.transport.Fallbacks;
import coterie.internal.transport.Transport;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.TimeUnit;

/**
 * Distributes a client's caches over as few polls as possible. A new cache gets its first lease
 * from a separate request, so that it neither waits for the open poll nor closes its connection.
 * It runs on the loop.
 */
public final class CacheLeases {
  static final String BYPASSED = "caches are bypassed because they cannot receive invalidations";
  private static final long REFUSAL_BACKOFF = TimeUnit.SECONDS.toNanos(1);

  private final Transport transport;
  private final Set<CachePoll> polls = new LinkedHashSet<>();
  private final Map<CacheLease, CachePoll> pollOf = new HashMap<>();
  /** The caches that are left out for a while, each with the action that adds it again. */
  private final Map<CacheLease, Runnable> suspended = new HashMap<>();
  /** The closed caches whose releases are about to be sent. */
  private final Map<CachePoll, List<Release>> releases = new HashMap<>();
  private final Set<CacheLease> all = new LinkedHashSet<>();

  private record Release(CacheLease lease, Runnable then) { }

  public CacheLeases(Transport transport) {
    this.transport = transport;
    transport.loop().onRecovery(this::recover);
  }

  /** Starts polling for the cache, or starts over. */
  public void add(CacheLease lease) {
    if (!lease.isClosed()) {
      all.add(lease);
      // A lease from the node of the shared poll stays valid there.
      var node = polls.stream().filter(poll -> poll.kind() == CachePoll.Kind.SHARED)
          .findAny().map(CachePoll::node).orElse(null);
      move(lease, CachePoll.Kind.ADMISSION, node);
    }
  }

  /** Stops polling, and tries once to release the lease so that no invalidation waits for it. */
  public void close(CacheLease lease, Runnable then) {
    boolean wasValid = lease.isValid(System.nanoTime());
    lease.close();
    all.remove(lease);
    var poll = detach(lease);
    if (poll == null || !wasValid) {
      then.run();
      return;
    }
    poll.replaceSoon();
    if (releases.isEmpty()) {
      transport.loop().post(this::sendReleases);
    }
    releases.computeIfAbsent(poll, first -> new ArrayList<>()).add(new Release(lease, then));
  }

  void onAdmitted(CacheLease lease, Address node) {
    move(lease, CachePoll.Kind.SHARED, node);
  }

  void onRefused(CacheLease lease, Failure failure) {
    if (failure.is("not_found")) {
      transport.fallbacks().announce(Fallbacks.Kind.NO_CACHE_LEASES);
      transport.fallbacks().atNextCheck(suspend(lease));
      lease.onContact(false);
    } else if (!lease.givesUpAfter(failure, transport.nodes().size())) {
      transport.loop().reporter().reportRecurring(BYPASSED, new Problem(failure.error().code(),
          "cache " + lease.name() + " was refused: " + failure.error().getMessage()));
      if (failure.kind() == Failure.Kind.FINAL) {
        transport.fallbacks().atNextCheck(suspend(lease));
      } else {
        suspend(lease, REFUSAL_BACKOFF);
      }
    }
  }

  /** Leaves the cache out for this many nanoseconds. */
  void suspend(CacheLease lease, long nanos) {
    transport.loop().timer(suspend(lease)).setIn(nanos);
  }

  void onEmpty(CachePoll poll) {
    polls.remove(poll);
  }

  private Runnable suspend(CacheLease lease) {
    detach(lease);
    Runnable resume = () -> {
      if (suspended.containsKey(lease)) {
        add(lease);
      }
    };
    suspended.put(lease, resume);
    return resume;
  }

  private void move(CacheLease lease, CachePoll.Kind kind, Address node) {
    detach(lease);
    var poll = polls.stream().filter(open -> open.kind() == kind && open.accepts(lease)).findFirst()
        .orElseGet(() -> new CachePoll(transport, this, kind));
    polls.add(poll);
    pollOf.put(lease, poll);
    poll.add(lease, node);
  }

  /** Removes the cache from its poll, and returns that poll or null. */
  private CachePoll detach(CacheLease lease) {
    transport.fallbacks().cancel(suspended.remove(lease));
    var poll = pollOf.remove(lease);
    if (poll != null) {
      poll.remove(lease);
    }
    return poll;
  }

  // Caches that were closed together share a request.
  private void sendReleases() {
    releases.forEach((poll, closed) -> transport.probe(poll.node(),
        CachePoll.request(closed.stream().map(Release::lease).toList()),
        response -> closed.forEach(release -> release.then().run())));
    releases.clear();
  }

  // An Error may have stopped a response halfway, so no acknowledged position can be trusted.
  private void recover() {
    all.forEach(CacheLease::reset);
    List.copyOf(all).forEach(this::detach);
    polls.forEach(CachePoll::stop);
    polls.clear();
    List.copyOf(all).forEach(this::add);
    sendReleases();
  }
}
