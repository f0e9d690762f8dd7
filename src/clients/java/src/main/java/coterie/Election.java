package coterie;

import coterie.internal.Json;
import coterie.internal.Log;
import coterie.internal.Problem;
import coterie.internal.transport.Request;
import java.time.Duration;
import java.util.Objects;
import java.util.Optional;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.function.Consumer;

/** A leader election, in which at most one candidate leads at a time. This class is thread-safe. */
public final class Election {
  private static final long BACKOFF_MS = 250;

  private final Client client;
  private final String name;

  /** The elected leader, with its node, the label that it supplied, and its fencing token. */
  public record Leader(String node, String label, long fence) {
    static Optional<Leader> of(Json j) {
      return j.optionalText("node").map(node ->
          Extensions.withInstance(new Leader(node, j.text("label"), j.number("fence")), j));
    }

    /** Returns the leader as {@code APPLICATION/INSTANCE}, if it is a client session. */
    public Optional<String> instance() {
      return Extensions.instanceOf(this);
    }
  }

  Election(Client client, String name) {
    this.client = client;
    this.name = Objects.requireNonNull(name, "name");
  }

  /**
   * Joins the election and blocks until the caller is elected. Close the returned {@link Hold} to
   * resign. Once the cluster has accepted the candidate, the call outlasts any outage.
   *
   * @param label a description that all observers can see, e.g. the leader's address
   * @throws InterruptedException if the thread is interrupted while waiting
   */
  public Hold campaign(String label) throws InterruptedException {
    var wasAccepted = new AtomicBoolean();
    while (true) {
      try {
        return standing(label, null, () -> wasAccepted.set(true)).acquire();
      } catch (CoterieException e) {
        if (!wasAccepted.get() || !Problem.isOutage(e.code())) {
          throw e;
        }
        Log.warn("the campaign in election " + name + " continues when the cluster is available"
            + " again: " + e.getMessage(), null);
      }
      Thread.sleep(BACKOFF_MS);
    }
  }

  /**
   * Joins the election and waits up to {@code wait} to be elected. Returns a {@link Hold} that you
   * close to resign, or empty if the caller was not elected in time. {@code label} describes this
   * candidate to observers, e.g. by its address.
   *
   * @throws InterruptedException if the thread is interrupted while waiting
   */
  public Optional<Hold> tryCampaign(String label, Duration wait) throws InterruptedException {
    return standing(label, wait, () -> { }).tryAcquire();
  }

  /** Returns the current leader, or empty if there is none. */
  public Optional<Leader> leader() {
    return Leader.of(client.calls().json(Request.get("elections", name)));
  }

  /** Returns a watch that reports the current leader and then each change of leader. */
  public Watch<Optional<Leader>> watch() {
    return new Watch<>(client, () -> new Source<>() {
      private Optional<Leader> told;

      @Override
      public Request request() {
        return Request.get("elections", name).option("watch", true).followingState();
      }

      @Override
      public void onLine(Json line, Consumer<Optional<Leader>> out) {
        var leader = Leader.of(line.object("leader"));
        if (line.text("type").equals("leader") && !leader.equals(told)) {
          told = leader;
          out.accept(leader);
        }
      }
    });
  }

  private Acquisition standing(String label, Duration wait, Runnable onAccepted) {
    var request = new Request("POST", "elections", name).body(Request.utf8(label));
    return new Acquisition(client, name, new LockOptions().permits(1).label(label), request, wait,
        onAccepted);
  }
}
