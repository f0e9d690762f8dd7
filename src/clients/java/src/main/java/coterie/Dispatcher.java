package coterie;

import coterie.internal.Json;
import coterie.internal.Log;
import coterie.internal.Problem;
import coterie.internal.compat.OlderNodes;
import coterie.internal.session.Session;
import coterie.internal.session.Write;
import coterie.internal.transport.Failure;
import coterie.internal.transport.Transport;
import java.time.Duration;
import java.util.Comparator;
import java.util.HashMap;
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
 */
final class Dispatcher implements Session.Participant, WorkItem.Origin {
  private final Transport transport;
  private final Session session;
  private final ResultSender results;
  private final Set<Registration> members = new LinkedHashSet<>();
  /** The members that the cluster counts, or will count after the change in flight. */
  private final Set<Registration> counted = new LinkedHashSet<>();
  private final Set<Registration> changes = new LinkedHashSet<>();
  private final Map<Object, WorkItem> deliveries = new HashMap<>();
  private Write lastChange;
  private long lastChangeIndex;
  private boolean changing;

  Dispatcher(Transport transport, Session session) {
    this.transport = transport;
    this.session = session;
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

  @Override
  public void onState() {
    var state = session.state();
    state.stop().stream().map(deliveries::get).filter(Objects::nonNull)
        .forEach(this::stop);
    if (!state.stop().isEmpty()) {
      members.forEach(member -> member.worker.requeueStopped());
    }
    counted.stream().filter(member -> member.worker.isReady())
        .forEach(member -> member.setActive(state.active()));
  }

  @Override
  public void onPoll(Json response) {
    var work = response.objects("work", Function.identity());
    work.stream().filter(line -> !OlderNodes.isOverdueEntryNotice(line)).forEach(this::deliver);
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

  private void deliver(Json line) {
    var item = new WorkItem(line, 0, new Lease(transport, session), this);
    if (deliveries.putIfAbsent(item.ticket(), item) != null) {
      return;
    }
    // A renewal may have brought the stop request before the poll brought the delivery.
    if (session.state().stop().contains(item.ticket())) {
      stop(item);
    }
    var worker = membersFor(Registration.Target.of(line)).map(member -> member.worker)
        .max(Comparator.comparingInt(Worker::freeSlots));
    if (worker.isPresent() && session.state().active() && !item.wasAskedToStop()) {
      worker.get().offer(item);
      worker.get().advance();
    } else {
      item.report(Result.requeue(), () -> { });
    }
  }

  private Stream<Registration> membersFor(Registration.Target target) {
    return counted.stream()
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
    boolean adds = counted.add(member) && stays;
    long concurrency = membersFor(member.target()).mapToLong(one -> one.worker.concurrency()).sum();
    lastChange = session.write(member.target().request(concurrency), null, (response, failure) -> {
      if (session.isValid()) {
        lastChangeIndex = Math.max(lastChangeIndex, failure == null ? response.index() : 0);
        onChanged(member, adds, stays, failure);
        changing = false;
        sendNextChange();
      }
    });
  }

  private void onChanged(Registration member, boolean adds, boolean stays, Failure failure) {
    if (adds && failure == null) {
      member.setActive(session.state().active());
      member.onRegistered();
    } else if (adds) {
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
