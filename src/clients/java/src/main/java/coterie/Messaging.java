package coterie;

import coterie.internal.Json;
import coterie.internal.Request;
import java.util.function.Consumer;

/** Short messages to who listens now. Each arrives at most once. */
public final class Messaging {
  private final Client client;
  private final Registry<Listening> listeners = new Registry<>();

  private record Listening(String channel, Consumer<Message> listener) { }

  Messaging(Client client) {
    this.client = client;
  }

  public void publish(String channel, String text) {
    publish(channel, Request.utf8(text));
  }

  public void publish(String channel, byte[] bytes) {
    client.transport().call(new Request("POST", "messages", channel).body(bytes));
  }

  /** All messages of the channel, also this client's own. */
  public Watch<Message> watch(String channel) {
    return messages(channel, false);
  }

  /** The listener hears what is published at other nodes than the one at which it listens. */
  public Subscription registerListener(String channel, Consumer<Message> listener) {
    return listeners.add(new Listening(channel, listener),
        () -> messages(channel, true).listen(listener));
  }

  /** As closing its subscription. */
  public void unregisterListener(String channel, Consumer<Message> listener) {
    listeners.close(new Listening(channel, listener));
  }

  private Watch<Message> messages(String channel, boolean remote) {
    return new Watch<>(client, () -> new Source<>() {
      @Override
      public Request request() {
        return Request.get("messages", channel).option("remote", remote);
      }

      @Override
      public void onLine(Json line, Consumer<Message> out) {
        if (line.text("type").equals("message")) {
          out.accept(Message.of(line));
        }
      }
    });
  }
}
