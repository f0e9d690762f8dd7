package coterie;

import coterie.internal.Json;
import coterie.internal.Problem;
import coterie.internal.transport.Request;
import java.util.HashMap;
import java.util.Map;
import java.util.Objects;
import java.util.function.Consumer;

/**
 * The publish/subscribe service. Messages are not stored, and each subscriber receives a message at
 * most once. This class is thread-safe.
 *
 * <p>After a subscription has reconnected, or its node has returned from a partition,
 * {@link Coterie.Builder#onError} receives an error with the code {@code gap}.
 */
public final class Messaging {
  private final Client client;
  private final Registry<Listening> listeners = new Registry<>();

  private record Listening(String channel, Consumer<Message> listener) { }

  /** How many of this client's own messages a node has sent since it started. */
  private record Omitted(String boot, long count) { }

  Messaging(Client client) {
    this.client = client;
  }

  /** Sends a string, encoded as UTF-8, to the channel's current subscribers. */
  public void publish(String channel, String text) {
    publish(channel, Request.utf8(text));
  }

  /** Sends a binary message to the channel's current subscribers. */
  public void publish(String channel, byte[] bytes) {
    // Without sessions, a listener skips only the messages that go through its own node.
    boolean stays = !client.options().enabled()
        && listeners.hasAny(one -> one.channel().equals(channel));
    client.calls().call(new Request("POST", "messages", channel).body(bytes).identified()
        .sentBy(client.options().qualifiedName()).followingMajority(!stays));
  }

  /**
   * Returns a {@link Watch} that delivers all messages on the channel, including those that this
   * client publishes.
   */
  public Watch<Message> watch(String channel) {
    return messages(channel, false);
  }

  /**
   * Calls the listener for each message on the channel, except those that this client publishes.
   * With sessions disabled, all messages published through the listener's node are skipped instead.
   * To receive all messages, use {@link #watch}.
   *
   * @throws CoterieException with the code {@code exists} if this listener is already registered
   *     for the channel
   */
  public Subscription registerListener(String channel, Consumer<Message> listener) {
    return listeners.add(new Listening(channel, listener),
        () -> messages(channel, true).listen(listener));
  }

  /** Closes the listener's subscription to the channel. Does nothing if it is not registered. */
  public void unregisterListener(String channel, Consumer<Message> listener) {
    listeners.close(new Listening(channel, listener));
  }

  private Watch<Message> messages(String channel, boolean remote) {
    Objects.requireNonNull(channel, "channel");
    return new Watch<>(client, () -> new Source<>() {
      private final Map<String, Omitted> omitted = new HashMap<>();
      private final Duplicates duplicates = new Duplicates();
      private boolean wasOpen;
      private boolean isInterrupted;

      @Override
      public Request request() {
        return Request.get("messages", channel).option("remote", remote).identified()
            .followingMajority(client.options().enabled() || !remote);
      }

      @Override
      public void onDown(Consumer<Message> out) {
        isInterrupted = wasOpen;
      }

      @Override
      public void onMove() {
        duplicates.onMove();
      }

      @Override
      public void onLine(Json line, Consumer<Message> out) {
        // The new stream is open by now, so an application that reloads its state misses nothing.
        wasOpen = true;
        if (isInterrupted || line.text("type").equals("gap")) {
          isInterrupted = false;
          client.transport().loop().reporter().report("messages on channel " + channel
              + " may have been lost", new Problem("gap", "the subscription was interrupted"));
        }
        if (line.has("seq") && !duplicates.add(line)) {
          return;
        }
        var own = omitted.get(line.text("sender"));
        long count = own != null && own.boot().equals(line.text("boot")) ? own.count() : 0;
        if (line.text("type").equals("omitted")) {
          omitted.put(line.text("sender"), new Omitted(line.text("boot"), count + 1));
        } else if (line.text("type").equals("message")) {
          out.accept(Message.of(line, count));
        }
      }
    });
  }
}
