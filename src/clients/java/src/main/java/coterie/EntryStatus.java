package coterie;

import coterie.internal.Json;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.time.Instant;
import java.util.List;
import java.util.Locale;
import java.util.Optional;
import java.util.OptionalInt;

/** An immutable snapshot of a queue entry in any state. */
public final class EntryStatus {
  private final Json fields;

  /** The state of an entry. The last three exist only in queues that have a result TTL. */
  public enum State {
    /** The entry is waiting for a worker. */
    READY,
    /** The entry is waiting for another entry of its group. */
    BLOCKED,
    /** The entry is waiting for its delay or retry backoff to elapse. */
    DELAYED,
    /** A worker is processing the entry. */
    ACTIVE,
    /** The entry was dead-lettered. */
    DEAD,
    /** The entry was processed successfully. */
    COMPLETED,
    /** The entry was cancelled. */
    CANCELLED,
    /** The entry expired before it was delivered. */
    EXPIRED;

    /** Returns whether the queue has stopped trying to process an entry in this state. */
    public boolean isFinal() {
      return this == DEAD || this == COMPLETED || this == CANCELLED || this == EXPIRED;
    }
  }

  EntryStatus(Json fields) {
    this.fields = fields;
  }

  /** Returns the entry, which includes its id, message, attempt number and last error. */
  public WorkQueue.Entry entry() {
    return WorkQueue.Entry.of(fields);
  }

  public State state() {
    return State.valueOf(fields.text("state").toUpperCase(Locale.ROOT));
  }

  /** Returns a copy of the exact bytes of the entry's message. */
  public byte[] bytes() {
    return entry().bytes(fields.flag("binary"));
  }

  /** Returns the W3C trace context of the entry's producer. */
  public Optional<String> traceparent() {
    return fields.optionalText("traceparent");
  }

  /** Returns the entry's own handler timeout, if it overrides the queue's. */
  public Optional<Duration> handlerTimeout() {
    return fields.span("handler_timeout_ms");
  }

  /** Returns whether the entry is still active after it was cancelled or has timed out. */
  public boolean stopping() {
    return fields.flag("stopping");
  }

  /** Returns how many times a worker crashed while it was processing the entry. */
  public long losses() {
    return fields.number("losses");
  }

  /** Returns the entry's own limit of attempts, if it overrides the queue's. */
  public OptionalInt attempts() {
    return fields.has("attempts") ? OptionalInt.of((int) fields.number("attempts"))
        : OptionalInt.empty();
  }

  /** Returns how many times a handler has postponed the entry. */
  public long postponements() {
    return fields.number("postponements");
  }

  /** Returns the exception of the last delivery in the {@link #history}, if it had one. */
  public Optional<EntryFailure> failure() {
    return EntryFailure.in(fields);
  }

  /**
   * Returns the last ten unsuccessful deliveries, oldest first. It is empty in the lists of
   * {@link WorkQueue#entries}.
   */
  public List<EntryAttempt> history() {
    return fields.objects("history", EntryAttempt::of);
  }

  /** Returns when the entry became or becomes ready. */
  public Optional<Instant> readyAt() {
    return fields.time("due");
  }

  /** Returns when the last delivery started. */
  public Optional<Instant> started() {
    return fields.time("started");
  }

  /** Returns when the entry reached its final state. */
  public Optional<Instant> finished() {
    return fields.time("finished");
  }

  /** Returns the name of the worker that received the last delivery. */
  public Optional<String> worker() {
    return fields.optionalText("worker");
  }

  /** Returns the latest progress report of the last delivery. */
  public Optional<String> progress() {
    return fields.optionalText("progress");
  }

  /** Returns the result decoded as UTF-8, or empty unless the entry is completed. */
  public Optional<String> result() {
    return resultBytes().map(bytes -> new String(bytes, StandardCharsets.UTF_8));
  }

  /** Returns a copy of the result's exact bytes, or empty unless the entry is completed. */
  public Optional<byte[]> resultBytes() {
    return state() == State.COMPLETED ? Optional.of(fields.bytes("result")) : Optional.empty();
  }

  @Override
  public String toString() {
    return "EntryStatus" + fields.asMap();
  }
}
