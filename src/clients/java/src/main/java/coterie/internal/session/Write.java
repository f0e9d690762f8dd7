package coterie.internal.session;

import coterie.internal.Loop;
import coterie.internal.Problem;
import coterie.internal.transport.Address;
import coterie.internal.transport.Failure;
import coterie.internal.transport.Request;
import coterie.internal.transport.Response;
import coterie.internal.transport.Retrier;
import coterie.internal.transport.Transport;
import java.util.HashSet;
import java.util.Optional;
import java.util.Set;
import java.util.function.BiConsumer;

/** A numbered write of a session, which takes effect once however often it is sent. */
public final class Write extends Retrier {
  private final Session session;
  private final Request request;
  private final Long deadline;
  private final BiConsumer<Response, Failure> callback;
  private final Loop.Timer expiry;
  /** The addresses and the number of the failures since a later write was committed. */
  private final Set<Address> failedAt = new HashSet<>();
  private int failures;
  private Failure last;
  private long sequence;
  private int refusals;
  private boolean reachedNode;
  private boolean ambiguous;
  private boolean finished;

  Write(Transport transport, Session session, Request request, Long deadline,
      BiConsumer<Response, Failure> callback) {
    super(transport);
    this.session = session;
    this.request = request;
    this.deadline = deadline;
    this.callback = callback;
    expiry = transport.loop().timer(this::abandon);
    if (deadline != null) {
      expiry.setAt(deadline);
    }
  }

  /** Returns the sequence number, or 0 while the write waits for one. */
  public long sequence() {
    return sequence;
  }

  /** Returns the latest attempt's failure if the write is pending and no node responded. */
  public Optional<Failure> connectionFailure() {
    return Optional.ofNullable(last)
        .filter(failure -> !finished && (failure.is("unreachable") || failure.is("bad_answer")));
  }

  /** Gives up now, unless the write has finished. */
  public void abandon() {
    fail(last == null ? Failure.timedOut(request.toString()) : last);
  }

  boolean isRelease() {
    return request.isRelease();
  }

  /** Gives up as indeterminate if the write has a deadline and keeps failing alone. */
  void abandonIfStuck() {
    if (deadline != null && failures >= 3 && failedAt.containsAll(transport.nodes())) {
      ambiguous = true;
      abandon();
    }
  }

  /** Starts sending the write with this sequence number. */
  void start(long number) {
    sequence = number;
    reachedNode = false;
    failedAt.clear();
    failures = 0;
    if (last == null && isRelease()) {
      transport.loop().postUrgent(this::attempt);
    } else if (last == null) {
      transport.loop().post(this::attempt);
    } else {
      startIn(attempts().pause(last));
    }
  }

  /**
   * Finishes with this failure, or as indeterminate if an attempt may have been applied. Returns
   * whether that is so, even if the write had already finished.
   */
  boolean fail(Failure failure) {
    // A proxy may have replayed a refused attempt, so the next session must not repeat it.
    ambiguous |= cancel() || reachedNode && failure.is("session_ended");
    finish(null, !ambiguous || failure.is("internal_error") ? failure
        : new Failure(Problem.indeterminate(request, failure.error()), Failure.Kind.UNSURE, 0));
    return ambiguous;
  }

  @Override
  protected void attempt() {
    if (!finished && session.checkValidity()) {
      long timeout = attempts().timeout(request);
      send(session.sign(request).sequence(session.window().header(sequence)).respondWithin(timeout),
          timeout, deadline);
    }
  }

  @Override
  public void onAnswer(Response response) {
    ambiguous = false;
    session.onIndex(response.index());
    session.window().onCommitted(sequence);
    finish(response, null);
  }

  @Override
  protected void onError(Failure failure) {
    last = failure.neverLeft() && last != null ? last : failure;
    reachedNode |= !failure.is("unreachable") && !failure.neverLeft();
    if (failure.committed()) {
      session.window().onCommitted(sequence);
    } else if (!failure.neverLeft() && session.window().isOvertaken(sequence)) {
      failedAt.add(attempts().node());
      failures++;
    }
    ambiguous = failure.kind() == Failure.Kind.UNSURE || ambiguous && !failure.committed();
    if (failure.is("session_ended")) {
      session.lapse(failure.error());
    } else if (failure.is("internal_error")) {
      ambiguous = true;
      fail(failure);
      if (deadline == null && !request.route().equals("session")) {
        // Renewals could keep a lock, work or a cursor forever. The callback runs first, so that
        // its worker fails instead of repeating the request in the next session.
        transport.loop().post(() -> session.abandon(request, failure));
      }
    } else if (!ambiguous && request.shouldSplitAfter(failure)) {
      // An ambiguous write keeps its number, because a queue's keys may expire before a retry.
      fail(failure);
    } else if (failure.committed() && failure.is("limit") && failure.kind() == Failure.Kind.SAFE) {
      // The refusal is this number's outcome, so waiting out the limit requires another number.
      session.window().remove(this, false);
      sequence = 0;
      session.window().add(this);
    } else if (failure.committed() || !isTemporary(failure)) {
      fail(failure);
    } else {
      long next = System.nanoTime() + retry(failure);
      if (deadline == null && !failure.is("passive")) {
        attempts().reportIfRecurring("the client cannot update its session", failure);
      } else if (deadline != null && deadline - next < transport.shortestAttempt()) {
        abandon();
      }
      session.window().advance();
    }
  }

  private boolean isTemporary(Failure failure) {
    // Nodes can stay passive for days, and an unresolved write would block the window.
    if (failure.is("passive")) {
      return ambiguous || ++refusals < transport.attemptsPerRound();
    }
    return switch (failure.kind()) {
      case SAFE, UNSURE -> true;
      case ELSEWHERE ->
          deadline == null && !failure.isTooLarge() || ++refusals < transport.nodes().size();
      case FULL -> deadline == null || ambiguous;
      case FINAL -> deadline == null && (failure.is("bad_answer") || failure.is("no_token"));
    };
  }

  private void finish(Response response, Failure failure) {
    if (!finished) {
      finished = true;
      expiry.cancel();
      session.window().remove(this, ambiguous);
      transport.loop().post(() -> callback.accept(response, failure));
    }
  }
}
