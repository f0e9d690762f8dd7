package coterie.internal.session;

import coterie.internal.Clock;
import coterie.internal.Json;
import coterie.internal.Loop;
import coterie.internal.Problem;
import coterie.internal.transport.Address;
import coterie.internal.transport.Failure;
import coterie.internal.transport.Lane;
import coterie.internal.transport.Request;
import coterie.internal.transport.Response;
import coterie.internal.transport.Retrier;
import coterie.internal.transport.Transport;
import java.time.Duration;
import java.util.Collections;
import java.util.HashMap;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.concurrent.TimeUnit;
import java.util.function.Function;

/** Keeps one poll open for a group of caches with distinct names. It runs on the loop. */
final class CachePoll extends Retrier {
  static final int MAX_CACHES = 1024;
  /** These two limits keep a request below 1 MiB. */
  private static final int MAX_NAME_CHARACTERS = 64 << 10;
  private static final int MAX_GRANTS = 6 << 10;
  /** Changes of the group within this time replace the open poll only once. */
  private static final long REPLACE_DELAY = TimeUnit.MILLISECONDS.toNanos(20);

  private final CacheLeases owner;
  private final Kind kind;
  private final Map<String, CacheLease> members = new LinkedHashMap<>();
  private final Loop.Timer replacement;
  private int nameCharacters;
  /** The caches in the open request, or null if there is none. */
  private List<CacheLease> asked;
  /** The members at the last request that listed all of them. The node keeps the unanswered. */
  private Map<String, CacheLease> group = Map.of();
  private boolean membersChanged;
  private long sentAt;
  private boolean started;
  /** Whether the open request is a replacement, or is about to get one. */
  private boolean replaced;

  enum Kind {
    /** Obtains the first lease, which a node grants at once, and hands the cache on. */
    ADMISSION,
    /** Renews the leases of many caches. */
    SHARED
  }

  CachePoll(Transport transport, CacheLeases owner, Kind kind) {
    super(transport);
    this.owner = owner;
    this.kind = kind;
    replacement = transport.loop().timer(this::replace);
  }

  /** Returns the request that polls for these caches, or releases them if they are closed. */
  static Request request(List<CacheLease> leases) {
    int maxGrants = Math.min(CacheLease.MAX_GRANTS, MAX_GRANTS / leases.size());
    return new Request("POST", "leases/caches").json(Map.of("caches", leases.stream().map(lease -> {
      var fields = lease.fields(maxGrants);
      fields.put("name", lease.name());
      fields.put("settings", lease.settings());
      return fields;
    }).toList()));
  }

  Kind kind() {
    return kind;
  }

  Address node() {
    return attempts().node();
  }

  boolean accepts(CacheLease lease) {
    return members.size() < MAX_CACHES && !members.containsKey(lease.name())
        && nameCharacters + lease.name().length() <= MAX_NAME_CHARACTERS;
  }

  /** Adds a cache. `node` is where a new poll starts, or null for the preferred node. */
  void add(CacheLease lease, Address node) {
    members.put(lease.name(), lease);
    membersChanged = true;
    nameCharacters += lease.name().length();
    if (!started) {
      started = true;
      startIn(0);
      attempts().moveTo(node);
    } else {
      replaceSoon();
    }
  }

  void remove(CacheLease lease) {
    members.remove(lease.name());
    membersChanged = true;
    nameCharacters -= lease.name().length();
    if (members.isEmpty()) {
      stop();
      owner.onEmpty(this);
    }
  }

  void stop() {
    replacement.cancel();
    cancel();
  }
  /**
   * Replaces the open request with one for the current members. That closes its connection, so it
   * happens at most once per response, which also ensures that the leases are renewed.
   */
  void replaceSoon() {
    if (kind == Kind.SHARED && asked != null && !replaced && !members.isEmpty()) {
      replaced = true;
      replacement.setIn(REPLACE_DELAY);
    }
  }

  private void replace() {
    cancel();
    attempt();
  }

  @Override
  protected void attempt() {
    group = new HashMap<>(members);
    // A replacement must renew all leases, because its response allows the next one.
    var continuation = kind == Kind.SHARED && !membersChanged ? "0" : null;
    membersChanged = false;
    poll(List.copyOf(members.values()), continuation);
  }

  private void poll(List<CacheLease> leases, String continuation) {
    asked = leases;
    sentAt = Clock.now();
    var wait = asked.stream().map(CacheLease::maxStaleness).min(Duration::compareTo).orElseThrow();
    long now = System.nanoTime();
    var deadline = asked.stream().map(CacheLease::firstDeadline).filter(Objects::nonNull)
        .findFirst().map(first -> now + Math.max(first - now, transport.shortestAttempt()));
    var request = request(asked).in(Lane.DIRECT);
    send(continuation == null ? request : request.header("Coterie-Continuation", continuation),
        wait.toNanos() / 4 + transport.options().attemptTimeout(), deadline.orElse(null));
  }

  @Override
  public void onAnswer(Response response) {
    var items = response.json().objects("items", Function.identity());
    var leases = items.isEmpty() || !items.get(0).has("name") ? asked : items.stream()
        .map(item -> group.get(item.text("name"))).filter(Objects::nonNull).toList();
    if (items.size() != leases.size()) {
      onError(new Failure(new Problem("bad_answer", "the response to a cache poll has "
          + items.size() + " items instead of " + leases.size()), Failure.Kind.UNSURE, 0));
      return;
    }
    finishRequest();
    boolean grantsAny = items.stream().anyMatch(item -> item.has("lease"));
    for (int i = 0; i < items.size(); i++) {
      if (members.get(leases.get(i).name()) == leases.get(i)) {
        onItem(leases.get(i), items.get(i), grantsAny);
      }
    }
    if (members.isEmpty()) {
      return;
    }
    if (grantsAny || Collections.disjoint(leases, new HashSet<>(members.values()))) {
      attempts().reset();
      response.json().optionalText("continuation").filter(any -> !membersChanged)
          .ifPresentOrElse(continuation -> poll(leases, continuation), this::attempt);
    } else {
      // Behind a load balancer, only a new connection can reach another node.
      transport.dropConnections(node());
      retry(new Failure(new Problem("unavailable", "the node cannot grant a cache lease"),
          Failure.Kind.ELSEWHERE, 0), CacheLeases.BYPASSED);
    }
  }

  @Override
  protected void onError(Failure failure) {
    finishRequest();
    for (var lease : List.copyOf(members.values())) {
      if (failure.kind() == Failure.Kind.FINAL) {
        owner.onRefused(lease, failure);
      } else {
        lease.givesUpAfter(failure, transport.nodes().size());
      }
    }
    if (!members.isEmpty()) {
      retry(failure, CacheLeases.BYPASSED);
    }
  }

  private void finishRequest() {
    asked = null;
    replaced = false;
    replacement.cancel();
  }

  private void onItem(CacheLease lease, Json item, boolean grantsAny) {
    if (item.has("error")) {
      owner.onRefused(lease, Failure.ofProblem(item.object("error")));
      return;
    }
    if (item.has("lease")) {
      lease.apply(item, sentAt);
    }
    lease.onContact(true);
    if (item.has("lease") && kind == Kind.ADMISSION) {
      owner.onAdmitted(lease, node());
    } else if (!item.has("lease") && grantsAny) {
      // The node would respond to every poll at once because of this cache.
      owner.suspend(lease, lease.maxStaleness().toNanos() / 4);
    }
  }
}
