package coterie;

import coterie.internal.Log;
import coterie.internal.Problem;
import coterie.internal.Promise;
import coterie.internal.transport.Failure;
import coterie.internal.transport.Request;
import coterie.internal.transport.Response;
import java.util.ArrayDeque;
import java.util.Deque;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;

/**
 * Lets the startup code of a client that starts in the background continue without a quorum. See
 * "Start without a quorum" in docs/reference/session-protocol.md. Its methods block the
 * application's threads, and its state belongs to the loop.
 */
final class Startup {
  private static final int MAX_DEFERRED = 1000;
  private static final Set<String> TEMPORARY = Set.of("unreachable", "unavailable", "no_quorum",
      "timeout", "indeterminate", "session_ended", "bad_answer");

  private final Client client;
  private final Deque<Declaration> deferred = new ArrayDeque<>();
  private final Set<Promise<Void>> waiters = new HashSet<>();

  private record Declaration(String subject, Request request) { }

  Startup(Client client) {
    this.client = client;
  }

  /** Waits for the first session, and returns whether the caller has to continue without it. */
  boolean isAlone() {
    return client.startsInBackground() && decide(result -> awaitSession(result::complete));
  }

  /**
   * Keeps an idempotent write for later and returns true if the client is alone. Otherwise, it
   * returns false once the caller may send the write itself. `subject` names it in logs.
   */
  boolean defers(String subject, Request request) {
    var declaration = new Declaration(subject, request);
    boolean isDeferred = client.startsInBackground() && decide(result -> {
      Consumer<Boolean> then =
          isAlone -> result.complete(isAlone && !result.isDone() && defer(declaration));
      if (deferred.isEmpty()) {
        awaitSession(then);
      } else {
        then.accept(client.sessions().isStarting());
      }
    });
    if (!isDeferred) {
      awaitDeferred();
    }
    return isDeferred;
  }

  /** Blocks until the deferred writes are done, so that the caller's write cannot overtake them. */
  void awaitDeferred() {
    if (client.startsInBackground()) {
      client.calls().await(client.startWait("sending the writes deferred at startup", result -> {
        if (deferred.isEmpty()) {
          result.complete(null);
        } else {
          waiters.add(result);
          result.then((value, error) -> waiters.remove(result));
        }
      }));
    }
  }

  /** Drops the deferred writes, and logs each of them before it returns. */
  void discardDeferred() {
    List<Declaration> discarded = client.calls().onLoop(result -> {
      result.complete(List.copyOf(deferred));
      deferred.clear();
    });
    discarded.forEach(declaration -> Log.warnEvenAtExit("the client is shutting down, and discards "
        + declaration.subject() + ", which it had deferred because there was no quorum"));
  }

  private boolean decide(Consumer<Promise<Boolean>> task) {
    return client.calls().await(client.calls().start(task));
  }

  private void awaitSession(Consumer<Boolean> isAlone) {
    var sessions = client.sessions();
    if (!sessions.isStarting()) {
      isAlone.accept(false);
      return;
    }
    long wait = Math.min(Math.max(sessions.startTimeLeft(), client.options().attemptTimeout()),
        client.transport().deadline() - System.nanoTime());
    sessions.open(System.nanoTime() + wait, true, (session, failure) ->
        isAlone.accept(failure != null && failure.kind() != Failure.Kind.FINAL));
  }

  private boolean defer(Declaration declaration) {
    if (deferred.size() >= MAX_DEFERRED) {
      return false;
    }
    deferred.add(declaration);
    if (deferred.size() == 1) {
      sendNext();
    }
    return true;
  }

  private void sendNext() {
    if (deferred.isEmpty()) {
      List.copyOf(waiters).forEach(waiter -> waiter.complete(null));
    } else {
      var next = deferred.peek();
      client.sessions().send(next.request().copy())
          .then((response, error) -> onOutcome(next, response, error));
    }
  }

  private void onOutcome(Declaration sent, Response response, Problem error) {
    if (deferred.peek() != sent || error != null && error.is("client_closed")) {
      return;
    }
    var loop = client.transport().loop();
    if (error != null && TEMPORARY.contains(error.code()) && !error.needsHigherLevel()) {
      loop.timer(this::sendNext).setIn(TimeUnit.SECONDS.toNanos(1));
      return;
    }
    deferred.remove();
    if (error == null) {
      loop.threads().execute(() -> Log.nodeWarning(sent.subject(), response.json()));
    } else if (!error.is("exists")) {
      loop.reporter()
          .report("cannot store " + sent.subject() + ", which was deferred at startup", error);
    }
    sendNext();
  }
}
