package coterie.internal;

import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.ExecutionException;
import java.util.function.BiConsumer;
import java.util.function.UnaryOperator;

/**
 * The outcome of an operation that runs on the loop. It always settles: the loop aborts it when the
 * client closes or the loop recovers from an error. Applications must not receive this object,
 * because their callbacks would run on the loop.
 *
 * @param <T> the type of the result
 */
public final class Promise<T> {
  private final Loop loop;
  private final CompletableFuture<T> future = new CompletableFuture<>();
  private volatile UnaryOperator<Problem> stop = UnaryOperator.identity();

  Promise(Loop loop) {
    this.loop = loop;
  }

  /** Sets the function that stops the operation on the loop, and returns the error to report. */
  public Promise<T> onAbort(UnaryOperator<Problem> action) {
    stop = action;
    return this;
  }

  /** Stops the operation unless it has finished. Only Loop and its thread may call this. */
  public void abort(Problem why) {
    if (!isDone()) {
      fail(stop.apply(why));
    }
  }

  /** Returns whether this call has settled the promise. */
  public boolean complete(T value) {
    boolean isFirst = future.complete(value);
    loop.forget(this);
    return isFirst;
  }

  /** Returns whether this call has settled the promise. */
  public boolean fail(Problem why) {
    boolean isFirst = future.completeExceptionally(why);
    loop.forget(this);
    return isFirst;
  }

  /** Fails with the error, or completes with the value if the error is null. */
  public void settle(T value, Problem error) {
    if (error == null) {
      complete(value);
    } else {
      fail(error);
    }
  }

  public boolean isDone() {
    return future.isDone();
  }

  public boolean hasSucceeded() {
    return future.isDone() && !future.isCompletedExceptionally();
  }

  /** Passes the value or the error to the callback on the loop, as part of settling if possible. */
  public void then(BiConsumer<T, Problem> callback) {
    // A CompletableFuture would swallow whatever the callback throws.
    future.whenComplete((value, error) -> loop.run(() -> callback.accept(value, (Problem) error)));
  }

  /**
   * Makes this promise wait for a step of its operation, so that aborting it aborts that step. The
   * callback has to settle this promise or follow another step.
   */
  public <S> void follow(Promise<S> step, BiConsumer<S, Problem> callback) {
    onAbort(why -> {
      step.abort(why);
      // This error only counts if the step had finished and its outcome was lost.
      return Problem.indeterminate("the call", why);
    });
    step.then((value, error) -> {
      try {
        callback.accept(value, error);
      } catch (RuntimeException e) {
        fail(Problem.indeterminate("the call",
            new Problem("bad_answer", "its response is malformed: " + e, e)));
      }
    });
  }

  /** Returns this promise's error, or an unknown outcome with this cause if it has none. */
  Problem errorOrIndeterminate(Problem why) {
    var error = future.handle((value, thrown) -> (Problem) thrown).getNow(null);
    return error == null ? Problem.indeterminate("the call", why) : error;
  }

  /** Blocks until the promise has settled, and returns its value. */
  public T get() throws Problem, InterruptedException {
    try {
      return future.get();
    } catch (ExecutionException e) {
      throw (Problem) e.getCause();
    }
  }

  /** Blocks like get(), but ignores interrupts and preserves the thread's interrupt status. */
  public T join() throws Problem {
    try {
      return future.join();
    } catch (CompletionException e) {
      throw (Problem) e.getCause();
    }
  }

  /** Blocks like join(), and returns `otherwise` if the promise fails. */
  public T joinOr(T otherwise) {
    return future.exceptionally(error -> otherwise).join();
  }

  /** Calls the callback on the thread that settles the promise, even after the loop has ended. */
  public void onSettled(BiConsumer<T, Problem> callback) {
    future.whenComplete((value, error) -> callback.accept(value, (Problem) error));
  }
}
