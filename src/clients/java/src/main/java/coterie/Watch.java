package coterie;

import coterie.internal.Log;
import coterie.internal.Transport;
import java.util.Objects;
import java.util.concurrent.Flow;
import java.util.function.Consumer;
import java.util.function.Supplier;

/**
 * Events in their order, one at a time. Each subscriber has a stream of its own, which goes on at
 * another node when it is cut. While 1 MiB waits for a subscriber its stream is not read.
 *
 * @param <T> an event
 */
public final class Watch<T> implements Flow.Publisher<T> {
  private final Client client;
  private final Supplier<Source<T>> sources;

  Watch(Client client, Supplier<Source<T>> sources) {
    this.client = client;
    this.sources = sources;
  }

  /** Returns at once. Closing the client completes the subscriber. */
  @Override
  public void subscribe(Flow.Subscriber<? super T> subscriber) {
    new Delivery<>(client, sources.get(), Objects.requireNonNull(subscriber)).start();
  }

  /** Returns when a node has the listener. What the listener throws is logged, and it stays. */
  public Subscription listen(Consumer<? super T> listener) {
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
        } catch (RuntimeException e) {
          Log.warn("a listener has failed", e);
        }
      }

      @Override
      public void onError(Throwable why) {
        Log.warn("a listener hears no more", why);
      }

      @Override
      public void onComplete() { }
    });
    Transport.await(delivery.start());
    return delivery;
  }
}
