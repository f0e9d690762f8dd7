package coterie;

import coterie.internal.Json;
import coterie.internal.transport.Request;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.List;
import java.util.Objects;
import java.util.Optional;

/**
 * The request/reply service, which sends a request to one node or to all nodes and collects the
 * replies. This class is thread-safe.
 */
public final class Questions {
  private final Client client;

  /**
   * An incoming request for your code to reply to. {@code sender} is the name of the node that sent
   * the request. That node waits up to {@code patience} for the reply.
   */
  public record Question(String sender, Duration patience, byte[] bytes) {
    /** Returns the requester as {@code APPLICATION/INSTANCE}, if its client has named it. */
    public Optional<String> instance() {
      return Extensions.instanceOf(this);
    }

    /** Returns the body decoded as UTF-8. */
    public String text() {
      return new String(bytes, StandardCharsets.UTF_8);
    }
  }

  /**
   * One node's reply to a request.
   *
   * @param result {@code answered}, {@code failed} (the body is the handler's error),
   *     {@code nobody} (the node has no handler), {@code late} (timed out), {@code gone} (the node
   *     or handler went away), or {@code busy} (too many pending requests)
   */
  public record Answer(String node, String result, byte[] bytes) {
    static Answer of(Json j) {
      return new Answer(j.text("node"), j.text("result"), j.bytes("body"));
    }

    /** Returns whether the node's handler replied successfully. */
    public boolean isAnswered() {
      return result.equals("answered");
    }

    /** Returns the body decoded as UTF-8. */
    public String text() {
      return new String(bytes, StandardCharsets.UTF_8);
    }
  }

  /**
   * One instance's reply to a request.
   *
   * @param instance the name as {@code APPLICATION/INSTANCE}; it is empty for a handler without an
   *     instance, and for a node whose instances could not be asked
   */
  public record InstanceAnswer(Optional<String> instance, Answer answer) { }

  /** Handles requests one at a time, on a callback thread of the client. */
  @FunctionalInterface
  public interface Answerer {
    /** Returns the body of the reply. If this throws, the requester receives the error text. */
    byte[] answer(Question question) throws Exception;
  }

  Questions(Client client) {
    this.client = client;
  }

  /**
   * Sends {@code question} to the handler for {@code channel} on every live node, and returns one
   * answer per node. {@code patience} is the reply timeout. If a node does not reply in time, the
   * {@code result} of its answer is {@code late}.
   */
  public List<Answer> askAll(String channel, byte[] question, Duration patience) {
    return asking(null, channel, question, patience);
  }

  /**
   * Sends {@code question} to the handler for {@code channel} on the named node, and returns its
   * answer. {@code patience} is the reply timeout. If the node does not reply in time, the
   * {@code result} of the answer is {@code late}.
   */
  public Answer ask(String node, String channel, byte[] question, Duration patience) {
    if (node.isEmpty()) {
      throw new IllegalArgumentException("the node name is empty: name a node or use askAll()");
    }
    return asking(node, channel, question, patience).get(0);
  }

  /**
   * Sends {@code question} to every instance that has a handler for {@code channel}, and returns
   * one answer per instance. {@code patience} is the reply timeout.
   */
  public List<InstanceAnswer> askInstances(String channel, byte[] question, Duration patience) {
    return client.calls().json(request(channel, question, patience).option("instances", true))
        .objects("items", j -> new InstanceAnswer(j.optionalText("instance"), Answer.of(j)))
        .stream().filter(one -> !one.answer().result().equals("nobody")).toList();
  }

  /**
   * Registers {@code answerer} with one node, to reply to the requests that the node receives on
   * this channel. Close the returned subscription to unregister it. Each node accepts only one
   * request handler per channel and client or, without sessions, per channel.
   *
   * @throws CoterieException with the code {@code exists} if every node known to the client already
   *     has such a handler
   */
  public Subscription answer(String channel, Answerer answerer) {
    Objects.requireNonNull(answerer);
    var request = new Request("POST", "work/questions", channel)
        .identifiedAs(client.options().qualifiedName());
    return Worker.start(client, request, 1,
        worker -> new StreamSupply(worker, null, worker.request()),
        (line, stop) -> {
          var j = line.object("question");
          return Result.answer(answerer.answer(Extensions.withInstance(new Question(
              j.text("sender"), Duration.ofMillis(j.number("patience_ms")), j.bytes("body")), j)));
        });
  }

  private List<Answer> asking(String node, String channel, byte[] question, Duration patience) {
    return client.calls().json(request(channel, question, patience).option("node", node))
        .objects("items", Answer::of);
  }

  private Request request(String channel, byte[] question, Duration patience) {
    return new Request("POST", "questions", channel).option("timeout_ms", patience)
        .taking(patience).body(question).sentBy(client.options().qualifiedName());
  }
}
