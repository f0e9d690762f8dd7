package coterie;

import coterie.internal.Json;
import coterie.internal.Problem;
import coterie.internal.Promise;
import coterie.internal.Threads;
import coterie.internal.transport.EventStream;
import coterie.internal.transport.Feed;
import coterie.internal.transport.Request;
import coterie.internal.transport.Transport;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.atomic.AtomicReference;
import java.util.function.Function;

/**
 * Processes one batch of a journal per call, on the calling thread, which suits a port of
 * Confluence's batch loop. {@link Journal#process} processes all batches in the background instead.
 * This class is thread-safe.
 */
public final class Journals {
  private static final String DEFAULT_CONSUMER = "default";

  private final Client client;

  Journals(Client client) {
    this.client = client;
  }

  /**
   * Passes the journal's next batch to the processor, as the consumer {@code default}. Returns the
   * number of entries processed. Without entries, it blocks for one second and returns 0.
   */
  public int processEntries(String journal, int batchSize,
      Function<List<Journal.Entry>, Result> processor) {
    return processEntries(journal, DEFAULT_CONSUMER, batchSize, Duration.ofSeconds(1), processor);
  }

  /**
   * Passes the journal's next batch to the processor on the calling thread, and returns the number
   * of entries processed. The read position is saved under the name {@code consumer}. If the
   * processor throws, the exception propagates and the batch is redelivered.
   *
   * @param batchSize the maximum number of entries in the batch
   * @param wait how long to wait for entries before returning 0 without calling the processor
   * @throws GapException if entries were deleted before they were processed; this client's next
   *     call for the same journal and consumer continues after that gap
   * @throws CoterieException with the code {@code bad_argument} if the client needs an instance
   *     name, as described for {@link Journal#process}
   */
  public int processEntries(String journal, String consumer, int batchSize, Duration wait,
      Function<List<Journal.Entry>, Result> processor) {
    var request = new Journal(client, journal).processing(consumer, batchSize);
    var gaps = new GapHandling(client, new CursorTurn.Cursor(journal, consumer));
    long deadline = System.nanoTime() + Threads.nanos(wait);
    while (true) {
      try (var turn = InstanceCursor.find(client, journal, consumer).map(Turn.class::cast)
          .orElseGet(() -> new StreamTurn(client, request))) {
        var line = turn.take(batchSize, wait);
        if (line == null) {
          return 0;
        }
        var acknowledgement = gaps.acknowledgeEarlier(line);
        if (acknowledgement == null) {
          return process(turn, line, gaps, processor);
        }
        turn.finish(line, acknowledgement);
      }
      wait = Duration.ofNanos(Math.max(0, deadline - System.nanoTime()));
    }
  }

  /**
   * Processes a batch like {@link #processEntries(String, int, Function)}, and returns the
   * processor's own value. The result is empty if no entries arrived, or if that value is null.
   */
  public <V> Optional<V> processEntriesAs(String journal, int batchSize,
      Function<List<Journal.Entry>, EntryProcessorResult<V>> processor) {
    return processEntriesAs(journal, DEFAULT_CONSUMER, batchSize, Duration.ofSeconds(1), processor);
  }

  /** Does the same for this consumer, and waits up to {@code wait} for entries. */
  public <V> Optional<V> processEntriesAs(String journal, String consumer, int batchSize,
      Duration wait, Function<List<Journal.Entry>, EntryProcessorResult<V>> processor) {
    var value = new AtomicReference<V>();
    processEntries(journal, consumer, batchSize, wait, entries -> {
      var outcome = processor.apply(entries);
      value.set(outcome.value());
      return outcome.result();
    });
    return Optional.ofNullable(value.get());
  }

  private static int process(Turn turn, Json line, GapHandling gaps,
      Function<List<Journal.Entry>, Result> processor) {
    Result result;
    int count;
    try {
      if (line.text("type").equals("gap")) {
        throw new GapException(Journal.Gap.of(line));
      }
      var entries = line.objects("entries", Journal.Entry::of);
      result = processor.apply(entries).forBatch(entries);
      count = Journal.countDone(entries, result);
    } catch (Throwable e) {
      try {
        turn.finish(line, Result.requeue());
      } catch (CoterieException failure) {
        e.addSuppressed(failure);
      }
      gaps.onReported(line);
      throw e;
    }
    turn.finish(line, result);
    return count;
  }

  /** Holds a cursor for one batch or gap. */
  interface Turn extends AutoCloseable {
    /** Returns a batch or a gap as a line of a work stream, or null if the wait elapses first. */
    Json take(int limit, Duration wait);

    /** Moves the cursor as far as the result allows, and releases it. */
    void finish(Json line, Result result);

    @Override
    default void close() { }
  }

  /** A stream of work for one batch. Closing it leaves the position where it is. */
  private static final class StreamTurn implements Turn, Feed.Reader {
    private final Transport transport;
    private final Calls calls;
    private final Request request;
    private final Feed feed;
    /** A batch, a gap, or null. */
    private final Promise<Json> first;
    /** What has come between the end of the wait and the end of the stream. */
    private final Promise<Json> last;
    private volatile String ready;
    private volatile boolean down;

    StreamTurn(Client client, Request request) {
      this.request = request;
      transport = client.transport();
      calls = client.calls();
      feed = new Feed(transport, transport.nodes().get(0), this);
      first = transport.loop().promise();
      last = transport.loop().promise();
    }

    @Override
    public Json take(int limit, Duration wait) {
      calls.await(feed.start());
      transport.loop().post(() -> {
        var timer = transport.loop().timer(() -> first.complete(null));
        timer.setIn(Threads.nanos(wait));
        first.then((line, error) -> timer.cancel());
      });
      var line = calls.await(first);
      // Otherwise, the node would begin another batch after the result.
      tell(Result.done(), ready);
      return line == null ? Calls.join(last) : line;
    }

    @Override
    public void finish(Json line, Result result) {
      tell(result, line.text("ticket"));
    }

    private void tell(Result result, String ticket) {
      var node = transport.nodes().get(0);
      Calls.join(calls.send(result.request(ticket).at(node).repeatedWhile(() -> !down)));
    }

    @Override
    public void close() {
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
    public void onLine(EventStream from, Json line, int length) {
      var type = line.text("type");
      if (type.equals("ready")) {
        ready = line.text("ticket");
      } else if (type.equals("gap") && !line.has("ticket")) {
        var why = GapHandling.passedGap(line);
        first.fail(why);
        last.fail(why);
      } else if ((type.equals("work") || type.equals("gap")) && !first.complete(line)) {
        last.complete(line);
      }
    }

    @Override
    public void onDown() {
      if (ready != null) {
        down = true;
        feed.close();
        first.fail(new Problem("unavailable", "the node closed the stream"));
        last.complete(null);
      }
    }

    @Override
    public void onFailed(Problem why) {
      first.fail(why);
    }
  }
}
