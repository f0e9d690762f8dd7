package coterie;

import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.atomic.AtomicReference;
import java.util.function.Function;
import java.util.function.Supplier;

/** Passes the new entries of one call through the middleware, and reports their outcome to it. */
final class Additions {
  private final List<Middleware> middleware;
  private final List<QueueItem> items = new ArrayList<>();
  private final List<CompletableFuture<Long>> ids = new ArrayList<>();

  /** An entry and the queue to which it is added. */
  record Entry(String queue, QueueItem item) { }

  /** Runs the middleware. `items()` then has the entries to send. */
  Additions(Client client, List<Entry> entries) {
    middleware = client.settings().middleware();
    observe(() -> {
      entries.forEach(this::add);
      return null;
    });
  }

  Additions(Client client, String queue, List<QueueItem> items) {
    this(client, items.stream().map(item -> new Entry(queue, item)).toList());
  }

  List<QueueItem> items() {
    return items;
  }

  /** Makes the blocking call that sends the entries. */
  <T> T call(Supplier<T> call, Function<T, List<Long>> idsOf) {
    var result = observe(call);
    complete(idsOf.apply(result));
    return result;
  }

  /** Starts the call that sends the entries, and returns its own future. */
  <T> CompletableFuture<T> start(Supplier<CompletableFuture<T>> call,
      Function<T, List<Long>> idsOf) {
    var future = observe(call);
    if (!ids.isEmpty()) {
      future.whenComplete((result, error) -> {
        if (error == null) {
          complete(idsOf.apply(result));
        } else {
          fail(error);
        }
      });
    }
    return future;
  }

  private void add(Entry entry) {
    if (middleware.isEmpty()) {
      items.add(entry.item());
      return;
    }
    var passed = new AtomicReference<QueueItem>();
    var id = new CompletableFuture<Long>();
    ids.add(id);
    Function<QueueItem, CompletionStage<Long>> chain = item -> {
      if (!passed.compareAndSet(null, Objects.requireNonNull(item, "entry"))) {
        throw new IllegalStateException("a middleware called next twice for one entry");
      }
      return id;
    };
    for (int i = middleware.size() - 1; i >= 0; i--) {
      var layer = middleware.get(i);
      var next = chain;
      chain = item -> layer.add(entry.queue(), item, next);
    }
    chain.apply(entry.item().copy());
    if (passed.get() == null) {
      throw new IllegalStateException("a middleware returned without passing its entry to next");
    }
    items.add(passed.get());
  }

  private <T> T observe(Supplier<T> step) {
    try {
      return step.get();
    } catch (Throwable e) {
      fail(e);
      throw e;
    }
  }

  private void complete(List<Long> added) {
    for (int i = 0; i < ids.size(); i++) {
      ids.get(i).complete(added.get(i));
    }
  }

  private void fail(Throwable error) {
    ids.forEach(id -> id.completeExceptionally(error));
  }
}
