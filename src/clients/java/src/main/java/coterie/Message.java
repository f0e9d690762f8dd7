package coterie;

import coterie.internal.Json;
import java.nio.charset.StandardCharsets;
import java.util.Optional;

/**
 * A message received on a publish/subscribe channel.
 *
 * @param sender the node on which the message was published
 * @param boot an identifier that changes whenever that node restarts
 * @param seq the message's sequence number, which starts over when the sending node restarts; a
 *     skipped number means that messages were lost, and a listener does not count the omitted
 *     messages of its own client
 */
public record Message(String channel, String sender, String boot, long seq, byte[] bytes) {
  static Message of(Json j, long omitted) {
    return Extensions.withInstance(new Message(j.text("channel"), j.text("sender"), j.text("boot"),
        j.number("seq") - omitted, j.bytes("body")), j);
  }

  /** Returns the publisher as {@code APPLICATION/INSTANCE}, if it is a client with sessions. */
  public Optional<String> instance() {
    return Extensions.instanceOf(this);
  }

  /** Returns the body decoded as UTF-8. */
  public String text() {
    return new String(bytes, StandardCharsets.UTF_8);
  }
}
