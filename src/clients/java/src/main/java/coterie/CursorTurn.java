package coterie;

import coterie.internal.Json;
import coterie.internal.Loop;
import coterie.internal.Problem;
import coterie.internal.Threads;
import coterie.internal.session.Session;
import coterie.internal.transport.EventStream;
import coterie.internal.transport.Failure;
import coterie.internal.transport.Feed;
import coterie.internal.transport.Request;
import coterie.internal.transport.Response;
import coterie.internal.transport.Transport;
import java.time.Duration;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.TimeUnit;
import java.util.function.BiConsumer;

/**
 * Obtains one batch or gap at a named instance's cursor. It holds the cursor only from reading the
 * batch until finish(), so that other processes of the instance take turns. It runs on the loop.
 */
final class CursorTurn implements Session.Participant, Feed.Reader {
  private static final long BACKOFF = TimeUnit.MILLISECONDS.toNanos(250);

  private final Client client;
  private final Transport transport;
  private final Session session;
  private final Cursor cursor;
  private final int limit;
  private final Lease lease;
  private final Loop.Timer retry;
  private final Loop.Timer timeout;
  /** This is null once the turn has delivered its outcome or was cancelled. */
  private BiConsumer<Json, Failure> callback;
  private Feed watch;
  private long waitsUntil;
  private long position;
  /** Whether this turn holds the cursor, or is taking or releasing it. */
  private boolean claimed;

  /** Identifies one of the instance's cursors. */
  record Cursor(String journal, String consumer) {
    Request request(Client client, String method) {
      return client.cursorRequest(method, "session/cursors", this);
    }
  }

  /** With a limit of 0, the turn only takes the cursor and delivers an empty line. */
  CursorTurn(Client client, Session session, Cursor cursor, int limit) {
    this.client = client;
    this.session = session;
    this.cursor = cursor;
    this.limit = limit;
    transport = client.transport();
    lease = new Lease(transport, session);
    retry = transport.loop().timer(this::take);
    timeout = transport.loop().timer(() -> deliver(null,
        claimed ? Failure.timedOut("reading journal " + cursor.journal()) : null));
  }

  /**
   * Passes a line in the format of a work stream, or a failure, to the callback. Both are null if
   * nothing arrived in time. After a line, the caller must call finish().
   *
   * @param end the last known end of the journal, to wait there before taking the cursor, or null
   */
  void start(Duration wait, Long end, BiConsumer<Json, Failure> then) {
    callback = then;
    waitsUntil = System.nanoTime() + Threads.nanos(wait);
    session.join(this);
    if (end == null) {
      take();
    } else {
      position = end;
      awaitEntries();
    }
  }

  Lease lease() {
    return lease;
  }

  /** Returns the position after this result for this line. */
  long positionAfter(Json line, Result result) {
    if (line.has("last")) {
      long last = line.number("last");
      long upto = result.upto() == null ? last : Math.min(result.upto(), last);
      return result.is("done") ? Math.max(position, upto) : position;
    }
    var entries = line.objects("entries", Journal.Entry::of);
    int count = Journal.countDone(entries, result);
    return count == 0 ? position : entries.get(count - 1).id();
  }

  /** Moves the cursor to an id or to "now", and releases it. */
  void finish(Object to, BiConsumer<Response, Failure> then) {
    session.leave(this);
    release(to, then);
  }

  /** Ends a turn that has not delivered its outcome yet, as if its wait had elapsed. */
  void cancel() {
    deliver(null, null);
  }

  @Override
  public void onEnded(Problem why) {
    lease.lose();
    deliver(null, Failure.safe(why));
  }

  @Override
  public Request request() {
    return Request.get("journals", cursor.journal()).option("after", position).option("limit", 1)
        .option("watch", true).followingState();
  }

  @Override
  public void onLine(EventStream from, Json line, int length) {
    var type = line.text("type");
    if (type.equals("entry") || type.equals("gap")) {
      watch.close();
      // A node that lags behind the cursor reports a gap until it has caught up.
      retry.setIn(type.equals("gap") ? BACKOFF : 0);
    }
  }

  @Override
  public void onDown() { }

  @Override
  public void onFailed(Problem why) {
    var kind = Set.of("bad_argument", "not_allowed", "internal_error").contains(why.code())
        ? Failure.Kind.FINAL : Failure.Kind.SAFE;
    deliver(null, new Failure(why, kind, 0));
  }

  private void take() {
    // The cluster excludes other sessions, but not other threads of this client.
    claimed = client.claimedCursors().add(cursor);
    if (!claimed) {
      awaitCursor();
      return;
    }
    timeout.setAt(transport.deadline());
    session.write(cursor.request(client, "POST"), null, (response, failure) -> {
      if (failure == null) {
        onTaken(response.json());
        return;
      }
      unclaim();
      if (failure.is("held")) {
        awaitCursor();
      } else {
        deliver(null, failure);
      }
    });
  }

  private void onTaken(Json taken) {
    client.onCursorState(cursor, taken);
    position = taken.number("position");
    if (limit == 0 || callback == null) {
      offer(Json.of(Map.of()));
    } else if (taken.number("trimmed") > position) {
      offerGap(taken.number("trimmed"));
    } else {
      transport.fetch(client.journalPage(cursor.journal(), position, limit), this::onPage);
    }
  }

  private void onPage(Json page, Problem error) {
    if (error != null) {
      release(position, (response, failure) -> onFailed(error));
      return;
    }
    var ids = page.objects("items", entry -> entry.number("id"));
    if (ids.isEmpty()) {
      release(position, (response, failure) -> awaitEntries());
    } else if (page.flag("gap") && ids.get(0) - 1 > position) {
      offerGap(ids.get(0) - 1);
    } else {
      offer(Json.of(Map.of("entries", page.list("items"), "more", page.has("next"))));
    }
  }

  private void offerGap(long last) {
    offer(Json.of(Map.of("type", "gap", "first", position + 1, "last", last, "more", true)));
  }

  private void offer(Json line) {
    if (callback != null && lease.isValid()) {
      deliver(line, null);
    } else {
      release(position, (response, failure) -> { });
    }
  }

  private void awaitCursor() {
    if (callback != null) {
      timeout.setAt(waitsUntil);
      retry.setIn(BACKOFF);
    }
  }

  private void awaitEntries() {
    if (callback != null) {
      timeout.setAt(waitsUntil);
      watch = new Feed(transport, null, this);
      watch.startInBackground();
    }
  }

  private void release(Object to, BiConsumer<Response, Failure> then) {
    var request = cursor.request(client, "PUT").option("position", to).option("release", true);
    session.write(request, null, (response, failure) -> {
      unclaim();
      if (failure == null) {
        client.onCursorState(cursor, response.json());
      }
      then.accept(response, failure);
    });
  }

  private void unclaim() {
    claimed = false;
    client.claimedCursors().remove(cursor);
  }

  private void deliver(Json line, Failure failure) {
    var receiver = callback;
    if (receiver == null) {
      return;
    }
    callback = null;
    retry.cancel();
    timeout.cancel();
    if (watch != null) {
      watch.close();
    }
    if (line == null) {
      session.leave(this);
    }
    receiver.accept(line, failure);
  }
}
