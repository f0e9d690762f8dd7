package coterie;

import coterie.internal.Json;
import coterie.internal.Request;
import java.time.Duration;
import java.util.Optional;
import java.util.function.Consumer;

/** Of those who stand, one leads at a time. */
public final class Election {
  private final Client client;
  private final String name;

  /** Who leads, by the label with which it has stood. */
  public record Leader(String node, String label, long fence) {
    static Optional<Leader> of(Json j) {
      return j.optionalText("node")
          .map(node -> new Leader(node, j.text("label"), j.number("fence")));
    }
  }

  Election(Client client, String name) {
    this.client = client;
    this.name = name;
  }

  /** Returns when the caller leads. The label is shown to all: an address, say. */
  public Hold campaign(String label) throws InterruptedException {
    return standing(label, null).acquire();
  }

  /** Alias of {@link #campaign}. */
  public Hold stand(String label) throws InterruptedException {
    return campaign(label);
  }

  /** Empty when another still leads after so long. */
  public Optional<Hold> tryCampaign(String label, Duration wait) throws InterruptedException {
    try {
      return Optional.of(standing(label, wait).acquire());
    } catch (CoterieException e) {
      return Holding.emptyIfHeld(e);
    }
  }

  /** Alias of {@link #tryCampaign}. */
  public Optional<Hold> tryStand(String label, Duration wait) throws InterruptedException {
    return tryCampaign(label, wait);
  }

  public Optional<Leader> leader() {
    return Leader.of(client.transport().json(Request.get("elections", name)));
  }

  /** Who leads now, and after each change. */
  public Watch<Optional<Leader>> watch() {
    return new Watch<>(client, () -> new Source<>() {
      private Optional<Leader> told;

      @Override
      public Request request() {
        return Request.get("elections", name).option("watch", true);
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

  private Holding standing(String label, Duration wait) {
    var request = new Request("POST", "elections", name).body(Request.utf8(label));
    return new Holding(client, request, wait);
  }
}
