package coterie;

import coterie.internal.Log;
import java.util.Objects;
import java.util.concurrent.Flow;
import java.util.function.Consumer;
import java.util.function.Supplier;

/**
 * A thread-safe source of events. Each subscriber receives events in order, one at a time, over its
 * own connection. The connection fails over to another node automatically. If a subscriber falls 1
 * MiB behind, the client pauses reading from its connection until the backlog shrinks.
 *
 * @param <T> the type of the events
 */
public final class Watch<T> implements Flow.Publisher<T> {
  private final Client client;
  private final Supplier<Source<T>> sources;

  Watch(Client client, Supplier<Source<T>> sources) {
    this.client = client;
    this.sources = sources;
  }

  /**
   * Subscribes without waiting for a connection. The subscriber receives {@code onError} after a
   * permanent failure, and {@code onComplete} when the client is closed.
   */
  @Override
  public void subscribe(Flow.Subscriber<? super T> subscriber) {
    new Delivery<>(client, sources.get(), Objects.requireNonNull(subscriber)).subscribe();
  }

  /**
   * Calls the listener for each event, on a callback thread. This method blocks until the watch is
   * connected, unless {@link Coterie.Builder#startInBackground} is set, and returns its
   * subscription. If the listener throws, the exception is logged and delivery continues.
   */
  public Subscription listen(Consumer<? super T> listener) {
    return listen(listener, client.startsInBackground());
  }

  Subscription listenInBackground(Consumer<? super T> listener) {
    return listen(listener, true);
  }

  private Subscription listen(Consumer<? super T> listener, boolean inBackground) {
    Objects.requireNonNull(listener);
    var delivery = new Delivery<>(client, sources.get(), new Flow.Subscriber<T>() {
      @Override
      public void onSubscribe(Flow.Subscription subscription) {
        subscription.request(Long.MAX_VALUE);
      }

      @Override
      public void onNext(T event) {
        try {
          listener.accept(event);
        } catch (Exception | Error e) {
          Log.warn("a listener threw an exception; it remains subscribed", e);
        }
      }

      @Override
      public void onError(Throwable reportedAlready) { }

      @Override
      public void onComplete() { }
    });
    delivery.listen(inBackground);
    return delivery;
  }
}
