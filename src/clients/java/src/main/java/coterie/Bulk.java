package coterie;

import coterie.internal.Problem;
import coterie.internal.Promise;
import coterie.internal.transport.Request;
import coterie.internal.transport.Response;
import java.util.HashSet;
import java.util.Iterator;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.function.BiFunction;
import java.util.function.Function;

/**
 * Makes one call for each of many keys, with a bounded number in progress. After the first error
 * it starts no more, but waits for the others, so that no write outlasts it. It runs on the loop.
 */
final class Bulk<T> {
  static final int MAX_CALLS = 1024;
  private static final long MAX_BYTES = 8 << 20;
  private static final Set<String> KEY_ERRORS =
      Set.of("bad_argument", "bad_name", "not_allowed", "limit");

  private final Iterator<String> keys;
  private final Function<String, Request> requests;
  private final Function<Request, Promise<Response>> sender;
  private final BiFunction<String, Response, T> convert;
  private final boolean writes;
  private final Map<String, T> results = new LinkedHashMap<>();
  private final Set<Promise<Response>> running = new HashSet<>();
  private Promise<Map<String, T>> outcome;
  private long bytes;
  private boolean hasWritten;
  private Problem error;

  /** The keys must be distinct. A key is left out of the result if its response is null. */
  Bulk(Iterator<String> keys, Function<String, Request> requests,
      Function<Request, Promise<Response>> sender, BiFunction<String, Response, T> convert,
      boolean writes) {
    this.keys = keys;
    this.requests = requests;
    this.sender = sender;
    this.convert = convert;
    this.writes = writes;
  }

  void start(Promise<Map<String, T>> promise) {
    outcome = promise.onAbort(why -> {
      onError(why);
      List.copyOf(running).forEach(call -> call.abort(why));
      return verdict();
    });
    advance();
  }

  private void advance() {
    while (error == null && keys.hasNext() && running.size() < MAX_CALLS && bytes < MAX_BYTES) {
      send(keys.next());
    }
    if (running.isEmpty()) {
      outcome.settle(results, verdict());
    }
  }

  private void send(String key) {
    var request = requests.apply(key);
    int size = request.size();
    var call = sender.apply(request);
    running.add(call);
    bytes += size;
    // This reserves the key's position in the result.
    results.put(key, null);
    call.then((response, failure) -> {
      running.remove(call);
      bytes -= size;
      if (failure != null) {
        onError(failure);
      } else if (response == null) {
        results.remove(key);
      } else {
        hasWritten = writes;
        results.put(key, convert.apply(key, response));
      }
      advance();
    });
  }

  private void onError(Problem failure) {
    if (error == null || !error.is("indeterminate")
        && (failure.is("indeterminate") || refusesKey(error) && !refusesKey(failure))) {
      error = failure;
    }
  }

  // Other errors promise that the call had no effect.
  private Problem verdict() {
    return error == null || !hasWritten || error.is("indeterminate") || refusesKey(error) ? error
        : new Problem("indeterminate", "some keys were written before an error: " + error, error);
  }

  private static boolean refusesKey(Problem failure) {
    return KEY_ERRORS.contains(failure.code()) && !failure.document().has("retry_after");
  }
}
