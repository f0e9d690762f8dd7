import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.function.IntFunction;
import java.util.stream.IntStream;
import org.junit.jupiter.api.function.Executable;

/** Helpers that several test classes use. */
final class Support {
  private Support() { }

  /** Calls the function on this many threads at once, and returns the results in order. */
  static <T> List<T> concurrently(int count, IntFunction<T> function) {
    var calls = IntStream.range(0, count).mapToObj(index -> CompletableFuture.supplyAsync(
        () -> function.apply(index), task -> new Thread(task).start())).toList();
    return calls.stream().map(CompletableFuture::join).toList();
  }

  static void assertFails(Class<? extends Throwable> type, String text, Executable call) {
    var message = assertThrows(type, call).getMessage();
    assertTrue(message.contains(text), message);
  }
}
