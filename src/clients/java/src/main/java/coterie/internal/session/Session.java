package coterie.internal.session;

import coterie.internal.Clock;
import coterie.internal.Json;
import coterie.internal.Log;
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
import java.util.ArrayList;
import java.util.Collections;
import java.util.HashMap;
import java.util.HashSet;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.TimeUnit;
import java.util.function.BiConsumer;
import java.util.function.Function;

/**
 * One open client session: its validity, renewals, poll and latest state. See
 * docs/reference/session-protocol.md. Other threads may only call id(), isValid(), nanosLeft(),
 * reachesQuorum() and sign().
 */
public final class Session {
  /**
   * The delay before a poll that no participant is waiting for. Every acquire and release ends the
   * open poll, so polling at once would double the requests of short critical sections.
   */
  private static final long POLL_DELAY = TimeUnit.MILLISECONDS.toNanos(20);

  private final Transport transport;
  private final Sessions owner;
  private final long id;
  private final String handle;
  private final long ttl;
  private final WriteWindow window;
  private final Renewal renewal;
  /**
   * After the renewal has failed, each address has its own, so that a silent one delays none. An
   * address may lead to another cluster, so its refusal counts only once it is the first here.
   */
  private final List<Renewal> retries = new ArrayList<>();
  private final Poll poll;
  private final Loop.Timer expiry;
  private final Set<Participant> participants = new LinkedHashSet<>();
  private final Set<Object> started = new HashSet<>();
  private State state;
  private long highestIndex;
  private Failure ended;
  private Problem renewalError;
  private boolean isRenewing;
  private boolean hasLapsed;
  private long validUntil;
  private boolean valid = true;
  /** The latest poll has succeeded or, without polls, an active node has granted the lease. */
  private volatile boolean hasQuorum;

  /**
   * A snapshot. `locks` maps each request to its fencing token, which is 0 while it waits.
   * `timedOut` has the tickets in `stop` whose handler timeout has passed.
   * `fromActiveNode` is false if the reporting node is passive.
   */
  public record State(long index, Map<Long, Long> locks, Set<Object> stop, Set<Object> timedOut,
      boolean active, boolean fromActiveNode) {
    static State of(Json j) {
      var locks = new HashMap<Long, Long>();
      for (var lock : j.objects("locks", Function.identity())) {
        locks.put(lock.number("request"), lock.number("fence"));
      }
      return new State(j.number("index"), locks, Set.copyOf(j.list("stop")),
          Set.copyOf(j.list("timed_out")), j.flag("active"), j.flag("node_active"));
    }
  }

  /** A user of the session's notifications. The session polls while it has participants. */
  public interface Participant {
    /** Returns whether polls must not be delayed. Join again when this becomes true. */
    default boolean isWaiting() {
      return true;
    }

    default void onState() { }

    /** Receives each poll response, after its state has been processed. */
    default void onPoll(Json response) { }

    void onEnded(Problem why);
  }

  /** `sentAt` is the Clock's time of the first attempt to open the session. */
  Session(Transport transport, Sessions owner, Json opened, long sentAt) {
    this.transport = transport;
    this.owner = owner;
    id = opened.number("id");
    handle = opened.text("handle");
    ttl = TimeUnit.MILLISECONDS.toNanos(opened.number("ttl_ms"));
    window = new WriteWindow(opened.number("window"));
    hasQuorum = opened.flag("node_active");
    state = new State(0, Map.of(), Set.of(), Set.of(), opened.flag("active"), hasQuorum);
    highestIndex = id;
    renewal = new Renewal(transport, null);
    poll = new Poll(transport);
    expiry = transport.loop().timer(this::onExpiry);
    validUntil = sentAt + TimeUnit.MILLISECONDS.toNanos(opened.number("valid_ms"));
    expiry.setIn(0);
    renewal.startIn(sentAt + ttl / 3 - Clock.now());
  }

  /** Returns the public id, by which operators refer to the session. */
  public long id() {
    return id;
  }

  /** Reads the clock. Once the result has been false, it stays false. */
  public synchronized boolean isValid() {
    valid = valid && validUntil - Clock.now() > 0;
    return valid;
  }

  /** Returns the time until the session lapses, unless it is renewed. */
  public synchronized long nanosLeft() {
    return validUntil - Clock.now();
  }

  /** Returns whether the session is valid and its latest contact has reached a quorum. */
  public boolean reachesQuorum() {
    return hasQuorum && isValid();
  }

  public State state() {
    return state;
  }

  /** Returns the modifiable set of tickets whose work has started and has no confirmed result. */
  public Set<Object> started() {
    return started;
  }

  /** Returns a copy of the request that carries this session's handle. */
  public Request sign(Request request) {
    return request.copy().header("Coterie-Session", handle);
  }

  public void join(Participant participant) {
    if (ended != null) {
      transport.loop().post(() -> participant.onEnded(ended.error()));
      return;
    }
    participants.add(participant);
    if (!poll.running || poll.delayed && participant.isWaiting()) {
      poll.schedule();
    }
  }

  public void leave(Participant participant) {
    participants.remove(participant);
  }

  /**
   * Sends a write until the deadline, or for as long as the session is valid if that is null. A
   * later task of the loop passes either the response or the failure to the callback.
   */
  public Write write(Request request, Long deadline, BiConsumer<Response, Failure> callback) {
    var write = new Write(transport, this, request, deadline, callback);
    if (ended == null) {
      window.add(write);
    } else {
      write.fail(ended);
    }
    return write;
  }

  /** Ends the session for this client, and closes it in the cluster a second later. */
  public void lapse(Problem why) {
    if (ended == null) {
      hasLapsed = true;
      owner.onLapsed(this);
      end(why);
      transport.threads().execute(() -> Log.warn("session " + id + " has ended, and any locks, work"
          + " items and ephemeral keys that it held are lost: " + why.getMessage(), null));
    }
  }

  /** Lapses after a release or result has failed, because renewals would keep its hold forever. */
  public void abandon(Request request, Failure failure) {
    lapse(new Problem("session_ended", "the client ended its session because " + request
        + " failed: " + failure.error().getMessage(), failure.error()));
  }

  WriteWindow window() {
    return window;
  }

  /** Returns the highest log index that the client has seen in this session. */
  long highestIndex() {
    return Math.max(highestIndex, state.index());
  }

  void onIndex(long index) {
    highestIndex = Math.max(highestIndex, index);
  }

  /** Returns whether the session is valid, and makes it lapse otherwise. */
  boolean checkValidity() {
    if (ended == null && !isValid()) {
      lapse(new Problem("session_ended",
          "the client's session expired because it was not renewed in time", renewalError));
    }
    return ended == null;
  }

  void end(Problem why) {
    synchronized (this) {
      valid = false;
    }
    ended = Failure.safe(why);
    expiry.cancel();
    renewal.cancel();
    cancelRetries();
    poll.cancel();
    List.copyOf(participants).forEach(participant -> participant.onEnded(why));
    participants.clear();
    window.failAll(ended);
  }

  Request renewRequest() {
    return sign(new Request("POST", "session/renew").json(owner.process()).in(Lane.DIRECT));
  }

  Request closeRequest() {
    var tickets = List.copyOf(started);
    Map<String, Object> body = hasLapsed
        ? Map.of("started", tickets, "lapsed", true) : Map.of("started", tickets);
    return sign(new Request("POST", "session/close").json(body))
        .sequence(window.header(0)).repeatable().in(Lane.DIRECT);
  }

  // The loop's timers stand still during a suspend, so the clock is read at least every second.
  private void onExpiry() {
    if (checkValidity()) {
      expiry.setIn(Math.min(nanosLeft(), TimeUnit.SECONDS.toNanos(1)));
    }
  }

  private synchronized void extend(long until) {
    if (isValid() && until - validUntil > 0) {
      validUntil = until;
    }
  }

  private void apply(Json response, Address node) {
    if (response.number("index") >= state.index()) {
      state = State.of(response);
      owner.onState(state);
      List.copyOf(participants).forEach(Participant::onState);
    }
    owner.monitor().onReport(this, node, response.flag("node_active"));
  }

  /** Returns whether the failure has ended the session. */
  private boolean lapsesAfter(Failure failure) {
    if (failure.is("session_ended")) {
      lapse(failure.error());
    }
    return ended != null;
  }

  private void startRetries(Address first, long backoff) {
    var node = first;
    for (int rank = 0; rank < transport.nodes().size(); rank++, node = transport.after(node)) {
      retries.add(new Renewal(transport, node));
      retries.get(rank).startIn(backoff + rank * transport.options().attemptTimeout() / 8);
    }
  }

  private void cancelRetries() {
    retries.forEach(Renewal::cancel);
    retries.clear();
  }

  private final class Renewal extends Retrier {
    private long sentAt;
    private boolean wasSentAsFirst;
    private Failure refusal;

    Renewal(Transport transport, Address only) {
      super(transport, only);
    }

    void startNow() {
      if (!isRenewing) {
        startIn(0);
      }
    }

    @Override
    protected void attempt() {
      if (checkValidity()) {
        isRenewing = true;
        wasSentAsFirst = retries.indexOf(this) == 0;
        sentAt = Clock.now();
        send(renewRequest(), transport.options().attemptTimeout());
      }
    }

    @Override
    public void onAnswer(Response response) {
      var body = response.json();
      if (checkValidity()) {
        var node = attempts().node();
        if (only != null) {
          cancelRetries();
          transport.prefer(node);
        }
        renewalError = null;
        isRenewing = false;
        hasQuorum = poll.running ? hasQuorum : body.flag("node_active");
        renewal.startIn(sentAt + ttl / 3 - Clock.now());
        // The extension must not apply to a lock that this state revokes.
        apply(body, node);
        extend(sentAt + TimeUnit.MILLISECONDS.toNanos(body.number("valid_ms")));
      }
    }

    @Override
    protected void onError(Failure failure) {
      if (failure.is("session_ended") && retries.indexOf(this) > 0) {
        refusal = failure;
        return;
      }
      renewalError = failure.error();
      hasQuorum = poll.running && hasQuorum;
      if (lapsesAfter(failure)) {
        return;
      }
      long backoff = retry(failure, "the client cannot renew the session");
      if (only == null) {
        cancel();
        startRetries(attempts().node(), backoff);
      } else if (!failure.is("limit")) {
        // Behind a load balancer, only a new connection can reach another node.
        transport.dropConnections(only);
      }
      if (wasSentAsFirst) {
        Collections.rotate(retries, -1);
        if (retries.get(0).refusal != null) {
          lapse(retries.get(0).refusal.error());
        }
      }
    }
  }

  private final class Poll extends Retrier {
    private List<?> known = List.of();
    private boolean running;
    private boolean delayed;
    private boolean hasFailed;

    Poll(Transport transport) {
      super(transport);
    }

    void schedule() {
      running = true;
      delayed = participants.stream().noneMatch(Participant::isWaiting);
      startIn(delayed ? POLL_DELAY : 0);
    }

    @Override
    protected void attempt() {
      delayed = false;
      running = checkValidity() && !participants.isEmpty();
      if (running) {
        // After a failure, a short poll shows at once whether the next node has a quorum.
        long wait = Math.min(TimeUnit.MILLISECONDS.toNanos(hasFailed ? 1 : 1000), ttl / 8);
        var body = Map.of("after", state.index(), "known", known,
            "wait_ms", Duration.ofNanos(wait));
        send(sign(new Request("POST", "session/poll").json(body).requiringQuorum(true)
            .in(Lane.DIRECT)), wait + transport.options().attemptTimeout());
      }
    }

    @Override
    public void onAnswer(Response response) {
      var body = response.json();
      if (checkValidity()) {
        var node = attempts().node();
        if (hasFailed) {
          // The node may have restarted, and cannot notice this process's exit until a renewal.
          renewal.startNow();
        }
        hasFailed = false;
        hasQuorum = true;
        known = body.list("tickets");
        schedule();
        apply(body, node);
        List.copyOf(participants).forEach(participant -> participant.onPoll(body));
      }
    }

    @Override
    protected void onError(Failure failure) {
      hasFailed = true;
      hasQuorum = false;
      if (!lapsesAfter(failure)) {
        retry(failure, "the client cannot receive locks and work");
      }
    }
  }
}
