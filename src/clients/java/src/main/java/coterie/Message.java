package coterie;

import coterie.internal.Json;
import java.nio.charset.StandardCharsets;

/** The sender is a node. Seq counts its messages in one boot: where it jumps, some were lost. */
public record Message(String channel, String sender, String boot, long seq, byte[] bytes) {
  static Message of(Json j) {
    return new Message(j.text("channel"), j.text("sender"), j.text("boot"), j.number("seq"),
        j.bytes("body"));
  }

  /** The body as UTF-8. */
  public String text() {
    return new String(bytes, StandardCharsets.UTF_8);
  }
}
