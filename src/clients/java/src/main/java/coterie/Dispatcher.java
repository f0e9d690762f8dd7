package coterie;

import coterie.internal.Json;
import coterie.internal.Log;
import coterie.internal.Problem;
import coterie.internal.session.Session;
import coterie.internal.session.Write;
import coterie.internal.transport.Failure;
import coterie.internal.transport.Transport;
import java.time.Duration;
import java.util.ArrayDeque;
import java.util.Comparator;
import java.util.Deque;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.TimeUnit;
import java.util.function.Function;
import java.util.stream.Stream;

/**
 * Registers a session's workers, and passes each delivery to one of them. The workers of one queue
 * share a registration with their combined concurrency. It runs on the loop.
 *
 * <p>A handler occupies its slot until it returns. The cluster counts only this session's current
 * deliveries, so a queue's registration omits the slots of all other handlers, and a runner's
 * registration reports them as hung.
 */
final class Dispatcher implements Session.Participant, WorkItem.Origin {
  private final Client client;
  private final Transport transport;
  private final Session session;
  private final ResultSender results;
  private final Set<Registration> members = new LinkedHashSet<>();
  /** The members that the cluster counts after the change in flight, with their offers. */
  private final Map<Registration, Offer> counted = new LinkedHashMap<>();
  private final Set<Registration> changes = new LinkedHashSet<>();
  private final Map<Object, WorkItem> deliveries = new HashMap<>();
  /** The deliveries that no worker has yet. A run can wait here for a slot. */
  private final Deque<WorkItem> unassigned = new ArrayDeque<>();
  /** The slots that all runners share, or null if the client has no limit of its own. */
  private final Integer runSlots;
  private Write lastChange;
  private long lastChangeIndex;
  private boolean changing;

  /** A member's part of its registration. A runner's concurrency is 1 while it is registered. */
  private record Offer(long concurrency, long hung) { }

  Dispatcher(Client client, Session session) {
    this.client = client;
    this.session = session;
    transport = client.transport();
    runSlots = (Integer) client.options().fields().get("job_concurrency");
    results = new ResultSender(transport, session);
  }

  Session session() {
    return session;
  }

  /** Returns the connection failure that delays the registrations, if there is one. */
  Optional<Failure> connectionFailure() {
    return Optional.ofNullable(lastChange).flatMap(Write::connectionFailure);
  }

  void register(Registration member) {
    members.add(member);
    session.join(this);
    schedule(member);
  }

  void unregister(Registration member) {
    schedule(member);
  }

  /** Uses the slot of a handler that has returned, unless its result frees that in the cluster. */
  void onReturned(WorkItem item) {
    if (session.isValid() && (item.origin() != this || item.takesRunSlot())) {
      updateSlots();
    }
  }

  @Override
  public void onState() {
    var state = session.state();
    state.stop().stream().map(deliveries::get).filter(Objects::nonNull)
        .forEach(this::stop);
    if (!state.stop().isEmpty()) {
      members.forEach(member -> member.worker.requeueStopped());
    }
    counted.keySet().stream().filter(member -> member.worker.isReady())
        .forEach(member -> member.setActive(state.active()));
  }

  @Override
  public void onPoll(Json response) {
    var work = response.objects("work", Function.identity());
    work.forEach(this::receive);
    updateSlots();
    if (members.isEmpty() && deliveries.isEmpty() && work.isEmpty()
        && response.number("index") >= lastChangeIndex) {
      session.leave(this);
    }
  }

  @Override
  public void onEnded(Problem why) {
    deliveries.values().forEach(item -> item.lease().lose());
    for (var member : List.copyOf(members)) {
      remove(member);
      member.onDetached(Duration.ZERO);
    }
  }

  @Override
  public void onStart(WorkItem item) {
    session.started().add(item.ticket());
  }

  @Override
  public void report(WorkItem item, Result result, Runnable then) {
    results.send(item, result, () -> {
      deliveries.remove(item.ticket());
      then.run();
    });
  }

  private void stop(WorkItem item) {
    if (session.state().timedOut().contains(item.ticket()) && !item.hasTimedOut()) {
      item.onTimedOut();
      transport.threads().execute(() -> Log.warn("the handler of " + item.name().orElseThrow()
          + " timed out: it is asked to stop, and its attempt counts as failed", null));
    }
    item.onStopRequest();
  }

  private void receive(Json line) {
    var item = new WorkItem(line, 0, new Lease(transport, session), this);
    if (deliveries.putIfAbsent(item.ticket(), item) != null) {
      return;
    }
    // A renewal may have brought the stop request before the poll brought the delivery.
    if (session.state().stop().contains(item.ticket())) {
      stop(item);
    }
    unassigned.add(item);
  }

  /** Corrects the outdated registrations, and assigns the deliveries that need not wait. */
  private void updateSlots() {
    counted.keySet().stream().filter(member -> !counted.get(member).equals(offerOf(member)))
        .toList().forEach(this::schedule);
    for (int left = unassigned.size(); left > 0; left--) {
      assign(unassigned.remove());
    }
  }

  private void assign(WorkItem item) {
    var worker = membersFor(Registration.Target.of(item.line()))
        .filter(member -> counted.get(member).concurrency() > 0).map(member -> member.worker)
        .max(Comparator.comparingInt(Worker::freeSlots));
    boolean isLimited = item.takesRunSlot() && runSlots != null;
    if (!session.state().active() || item.wasAskedToStop() || worker.isEmpty()
        || isLimited && hungRuns() >= runSlots) {
      item.report(Result.requeue(), () -> { });
    } else if (isLimited && runs().count() >= runSlots) {
      unassigned.add(item);
    } else {
      worker.get().offer(item);
      worker.get().advance();
    }
  }

  private Offer offerOf(Registration member) {
    if (member.isStopping()) {
      return new Offer(0, 0);
    }
    if (member.target().isQueue()) {
      long earlier = member.worker.occupants().filter(item -> item.origin() != this).count();
      return new Offer(Math.max(0, member.worker.concurrency() - earlier), 0);
    }
    return new Offer(1, runSlots != null ? hungRuns() : 0);
  }

  /** Returns the runs that occupy the client's slots, from this and earlier sessions. */
  private Stream<WorkItem> runs() {
    return client.parts(Worker.class).stream().flatMap(Worker::occupants)
        .filter(WorkItem::takesRunSlot);
  }

  private long hungRuns() {
    return runs().filter(run -> run.origin() != this).count();
  }

  private Stream<Registration> membersFor(Registration.Target target) {
    return counted.keySet().stream()
        .filter(member -> member.target().equals(target) && !member.isStopping());
  }

  private void schedule(Registration member) {
    if (members.contains(member)) {
      changes.add(member);
      sendNextChange();
    }
  }

  private void sendNextChange() {
    if (changing || changes.isEmpty()) {
      return;
    }
    changing = true;
    var member = changes.iterator().next();
    changes.remove(member);
    boolean stays = !member.isStopping();
    boolean adds = counted.put(member, offerOf(member)) == null && stays;
    var offers = membersFor(member.target()).map(counted::get).toList();
    var request = member.target().request(offers.stream().mapToLong(Offer::concurrency).sum(),
        offers.stream().mapToLong(Offer::hung).max().orElse(0));
    lastChange = session.write(request, null, (response, failure) -> {
      if (session.isValid()) {
        lastChangeIndex = Math.max(lastChangeIndex, failure == null ? response.index() : 0);
        onChanged(member, adds, stays, failure);
        changing = false;
        sendNextChange();
        updateSlots();
      }
    });
  }

  private void onChanged(Registration member, boolean adds, boolean stays, Failure failure) {
    if (adds && failure == null) {
      member.setActive(session.state().active());
      member.onRegistered();
    } else if (adds || stays && failure != null && failure.is("internal_error")) {
      remove(member);
      member.onRefused(failure);
    } else if (failure != null && failure.kind() != Failure.Kind.FINAL) {
      transport.loop().timer(() -> schedule(member)).setIn(TimeUnit.SECONDS.toNanos(1));
    } else if (failure != null || !stays) {
      remove(member);
      member.onDetached(Duration.ZERO);
    }
  }

  private void remove(Registration member) {
    members.remove(member);
    counted.remove(member);
    changes.remove(member);
  }
}
