package coterie;

import coterie.internal.Completions;
import coterie.internal.Context;
import coterie.internal.Json;
import coterie.internal.Loop;
import coterie.internal.Problem;
import coterie.internal.Promise;
import coterie.internal.session.Sessions;
import coterie.internal.transport.Request;
import coterie.internal.transport.Response;
import coterie.internal.transport.Transport;
import java.util.Objects;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.atomic.AtomicLong;
import java.util.function.Consumer;
import java.util.function.Function;
import java.util.function.Supplier;
import java.util.stream.Stream;

/** Connects the application's threads and futures to the operations on the loop. */
final class Calls {
  /** Futures do not block their callers, so the memory of their calls needs a limit. */
  static final long MAX_ASYNC_BYTES = 128 << 20;
  /** An estimate of the memory that a call needs besides its request. */
  static final long BYTES_PER_CALL = 1 << 10;

  private final Transport transport;
  private final Loop loop;
  private final Sessions sessions;
  private final Preview preview;
  private final boolean interruptible;
  private final Completions completions;
  private final AtomicLong asyncBytes = new AtomicLong();

  Calls(Transport transport, Sessions sessions, Preview preview, boolean interruptible) {
    this.transport = transport;
    loop = transport.loop();
    this.sessions = sessions;
    this.preview = preview;
    this.interruptible = interruptible;
    completions = new Completions(loop);
  }

  /** Blocks until the promise has settled, regardless of interrupts. */
  static <T> T join(Promise<T> promise) {
    try {
      return promise.join();
    } catch (Problem e) {
      throw Errors.of(e);
    }
  }

  /** Blocks until the promise has settled. An interrupt aborts it if calls are interruptible. */
  <T> T await(Promise<T> promise) {
    long deadline = transport.deadline();
    try {
      return awaitOutcome(promise);
    } finally {
      var previewed = preview.afterCall(deadline);
      if (previewed != null && !Thread.currentThread().isInterrupted()) {
        previewed.joinOr(null);
      }
    }
  }

  private <T> T awaitOutcome(Promise<T> promise) {
    if (interruptible) {
      try {
        return promise.get();
      } catch (Problem e) {
        throw Errors.of(e);
      } catch (InterruptedException e) {
        Thread.currentThread().interrupt();
        // The loop knows whether a write has left, and the call may also succeed meanwhile.
        abort(promise, Problem.interrupted());
      }
    }
    return join(promise);
  }

  /** Starts an operation and awaits it. An interrupted thread starts none if it would abort it. */
  <T> T await(Supplier<Promise<T>> operation) {
    if (interruptible && Thread.currentThread().isInterrupted()) {
      throw Errors.of(Problem.interrupted());
    }
    return await(operation.get());
  }

  /** Blocks until another thread has completed the future, or until an interrupt ends the wait. */
  void awaitOther(CompletableFuture<?> future) {
    if (!interruptible) {
      future.join();
      return;
    }
    try {
      future.get();
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
      throw Errors.of(Problem.interrupted());
    } catch (ExecutionException e) {
      throw new CompletionException(e.getCause());
    }
  }

  void abort(Promise<?> promise, Problem why) {
    loop.post(() -> promise.abort(why));
  }

  /** Runs the task on the loop, and returns the promise that it has to settle. */
  <T> Promise<T> start(Consumer<Promise<T>> task) {
    Promise<T> result = loop.promise();
    loop.post(() -> {
      if (!result.isDone()) {
        task.accept(result);
      }
    });
    return result;
  }

  /** Runs the task on the loop, and blocks until it settles its promise, despite interrupts. */
  <T> T onLoop(Consumer<Promise<T>> task) {
    return join(start(task));
  }

  Promise<Response> send(Request request) {
    return sessions.send(request);
  }

  Response call(Request request) {
    return await(() -> send(request));
  }

  Json json(Request request) {
    return call(request).json();
  }

  /** Null when the node refuses with that code. */
  Response callUnless(String code, Request request) {
    return await(() -> sendUnless(code, request));
  }

  /** Sends the request. The response is null if the node refuses with that code. */
  Promise<Response> sendUnless(String code, Request request) {
    var call = send(request);
    Promise<Response> result = loop.promiseAfter(call);
    result.follow(call, (response, error) ->
        result.settle(response, error != null && error.is(code) ? null : error));
    return result;
  }

  /** All items of a list. Each page is read when the one before is used up. */
  <T> Stream<T> items(Request request, Function<Json, T> convert) {
    return pages(request).flatMap(page -> page.objects("items", convert).stream());
  }

  /** Sends the request, and lazily repeats it with the cursor of each response that has one. */
  Stream<Json> pages(Request request) {
    return Stream.iterate(json(request), Objects::nonNull,
        page -> page.has("next") ? json(request.option("after", page.text("next"))) : null);
  }

  <T> CompletableFuture<T> async(Request request, Function<Response, T> convert) {
    return async(request.size(), () -> send(request), convert);
  }

  /** The response is null if the node refuses with that code. */
  <T> CompletableFuture<T> asyncUnless(String code, Request request,
      Function<Response, T> convert) {
    return async(request.size(), () -> sendUnless(code, request), convert);
  }

  /**
   * Starts an operation that holds this many bytes, and returns a future for the application. That
   * completes outside the loop and in the caller's context. Cancelling it aborts the operation.
   */
  <S, T> CompletableFuture<T> async(long bytes, Supplier<Promise<S>> operation,
      Function<S, T> convert) {
    if (asyncBytes.get() >= MAX_ASYNC_BYTES) {
      return CompletableFuture.failedFuture(Errors.of("limit", "the client's pending asynchronous"
          + " calls have reached 128 MiB: wait for some of them before you start more"));
    }
    long deadline = transport.deadline();
    var promise = operation.get();
    var future = new CompletableFuture<T>();
    var context = Context.current();
    asyncBytes.addAndGet(bytes + BYTES_PER_CALL);
    promise.onSettled((value, error) -> failOnThrow(future, () -> {
      Runnable complete = () -> {
        asyncBytes.addAndGet(-bytes - BYTES_PER_CALL);
        if (error == null) {
          future.complete(convert.apply(value));
        } else {
          future.completeExceptionally(Errors.of(error));
        }
      };
      Runnable deliver = () -> completions.execute(
          context.bind(() -> failOnThrow(future, complete)));
      var previewed = preview.afterCall(deadline);
      if (previewed == null) {
        deliver.run();
      } else {
        previewed.onSettled((none, ignored) -> failOnThrow(future, deliver));
      }
    }));
    future.whenComplete((value, error) -> {
      if (!promise.isDone()) {
        abort(promise, new Problem("interrupted", "the call was cancelled"));
      }
    });
    return future;
  }

  private static void failOnThrow(CompletableFuture<?> future, Runnable step) {
    try {
      step.run();
    } catch (RuntimeException | Error e) {
      future.completeExceptionally(e);
    }
  }
}
