package coterie;

import coterie.internal.Json;
import java.time.Instant;
import java.util.Optional;

/**
 * One unsuccessful delivery of a queue entry.
 *
 * @param outcome {@code failed}, {@code rejected}, {@code timed_out} or {@code lost}
 */
public record EntryAttempt(int attempt, String outcome, Optional<Instant> started,
    Optional<Instant> finished, Optional<String> worker, Optional<String> error,
    Optional<EntryFailure> failure) {
  static EntryAttempt of(Json j) {
    return new EntryAttempt((int) j.number("attempt"), j.text("outcome"), j.time("started"),
        j.time("finished"), j.optionalText("worker"), j.optionalText("error"), EntryFailure.in(j));
  }
}
