package coterie;

import coterie.internal.Exchange;
import coterie.internal.Failure;
import coterie.internal.Feed;
import coterie.internal.Json;
import coterie.internal.Request;
import coterie.internal.Threads;
import coterie.internal.Transport;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.function.Function;

/** Journals for callers that come for a batch now and then. {@link Journal} has the rest. */
public final class Journals {
  private final Client client;

  Journals(Client client) {
    this.client = client;
  }

  /** As {@link Journal#append(String, String)}. */
  public long enqueue(String journal, String type, String message) {
    return new Journal(client, journal).append(type, message);
  }

  /** For the consumer {@code default}, and waiting a second. */
  public int processEntries(String journal, int most,
      Function<List<Journal.Entry>, Result> processor) {
    return processEntries(journal, "default", most, Duration.ofSeconds(1), processor);
  }

  /**
   * Gives the next entries to the processor, once and on this thread, and returns how many it has
   * done. The position has moved by then; the client's first node keeps it. When the processor
   * throws, so does this, and the entries come again.
   *
   * @param wait without a batch within so long the processor is not called, and the result is 0
   * @throws GapException once, when entries were gone before they were processed
   */
  public int processEntries(String journal, String consumer, int most, Duration wait,
      Function<List<Journal.Entry>, Result> processor) {
    var request = new Journal(client, journal).processing(consumer, most);
    var turn = new Turn(client.transport(), request);
    try {
      var line = turn.take(wait);
      if (line == null) {
        return 0;
      }
      if (line.text("type").equals("gap")) {
        throw new GapException(Journal.Gap.of(line));
      }
      var entries = line.objects("entries", Journal.Entry::of);
      var result = processor.apply(entries);
      int count = Journal.countDone(entries, result);
      turn.tell(result, line.text("ticket"));
      return count;
    } finally {
      turn.close();
    }
  }

  /** A stream of work for one batch. Closing it leaves the position where it is. */
  private static final class Turn implements Feed.Reader {
    private final Transport transport;
    private final Request request;
    private final Feed feed;
    /** A batch, a gap, or null. */
    private final CompletableFuture<Json> first;
    /** What has come between the end of the wait and the end of the stream. */
    private final CompletableFuture<Json> last;
    private volatile String ready;
    private volatile boolean down;

    Turn(Transport transport, Request request) {
      this.transport = transport;
      this.request = request;
      feed = new Feed(transport, transport.nodes().get(0), this);
      first = transport.promise(Failure::closed);
      last = transport.promise(Failure::closed);
    }

    Json take(Duration wait) {
      Transport.await(feed.start());
      transport.loop().post(() -> {
        var timer = transport.loop().timer(() -> first.complete(null));
        timer.setIn(Threads.nanos(wait));
        first.thenRun(timer::cancel);
      });
      var line = Transport.await(first);
      // Else the node would begin another batch, and might tell its gap to nobody.
      if (line == null || line.has("ticket")) {
        tell(Result.done(), ready);
      }
      return line == null ? Transport.await(last) : line;
    }

    void tell(Result result, String ticket) {
      var node = transport.nodes().get(0);
      transport.call(result.request(ticket).at(node).repeatedWhile(() -> !down));
    }

    void close() {
      transport.loop().post(() -> {
        feed.close();
        first.complete(null);
        last.complete(null);
      });
    }

    @Override
    public Request request() {
      return request;
    }

    @Override
    public void onLine(Exchange from, Json line, int length) {
      var type = line.text("type");
      if (type.equals("ready")) {
        ready = line.text("ticket");
      } else if ((type.equals("work") || type.equals("gap")) && !first.complete(line)) {
        last.complete(line);
      }
    }

    @Override
    public void onDown() {
      if (ready != null) {
        down = true;
        feed.close();
        first.completeExceptionally(Failure.error("unavailable", "the node has ended the stream"));
        last.complete(null);
      }
    }

    @Override
    public void onFailed(CoterieException why) {
      first.completeExceptionally(why);
    }
  }
}
