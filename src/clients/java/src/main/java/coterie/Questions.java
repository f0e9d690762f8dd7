package coterie;

import coterie.internal.Request;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.List;
import java.util.Objects;

/** Questions to all nodes, or to one. A node has one answerer for a channel. */
public final class Questions {
  private final Client client;

  /** The sender is a node, which waits for as long as the patience says. */
  public record Question(String sender, Duration patience, byte[] bytes) {
    /** The body as UTF-8. */
    public String text() {
      return new String(bytes, StandardCharsets.UTF_8);
    }
  }

  /** The result is answered, failed, nobody, late, gone, outdated or busy. */
  public record Answer(String node, String result, byte[] bytes) {
    public boolean isAnswered() {
      return result.equals("answered");
    }

    /** The body as UTF-8. */
    public String text() {
      return new String(bytes, StandardCharsets.UTF_8);
    }
  }

  /** Answers one question at a time. What it throws is told to who has asked. */
  @FunctionalInterface
  public interface Answerer {
    /** Gives the answer's body. */
    byte[] answer(Question question) throws Exception;
  }

  Questions(Client client) {
    this.client = client;
  }

  /** An answer for each living node, after so long at the latest. */
  public List<Answer> askAll(String channel, byte[] question, Duration patience) {
    return asking(null, channel, question, patience);
  }

  public Answer ask(String node, String channel, byte[] question, Duration patience) {
    if (node.isEmpty()) {
      throw new IllegalArgumentException("the node's name is empty");
    }
    return asking(node, channel, question, patience).get(0);
  }

  /** Returns when a node has the answerer. */
  public Subscription answer(String channel, Answerer answerer) {
    Objects.requireNonNull(answerer);
    return Worker.start(client, null, new Request("POST", "work/questions", channel), 1,
        (line, stop) -> {
          var j = line.object("question");
          return Result.answer(answerer.answer(new Question(j.text("sender"),
              Duration.ofMillis(j.number("patience_ms")), j.bytes("body"))));
        });
  }

  private List<Answer> asking(String node, String channel, byte[] question, Duration patience) {
    var request = new Request("POST", "questions", channel).option("node", node)
        .option("timeout_ms", patience).taking(patience).body(question);
    return client.transport().json(request)
        .objects("items", j -> new Answer(j.text("node"), j.text("result"), j.bytes("body")));
  }
}
