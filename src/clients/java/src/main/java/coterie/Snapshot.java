package coterie;

import coterie.internal.Json;
import coterie.internal.transport.Address;
import coterie.internal.transport.Request;
import java.time.Duration;
import java.util.Iterator;
import java.util.Spliterator;
import java.util.Spliterators;
import java.util.function.Function;
import java.util.stream.Stream;
import java.util.stream.StreamSupport;

/** Reads the pages of a view, which one node keeps at a fixed revision. It is not thread-safe. */
final class Snapshot implements Iterator<Json> {
  private static final Duration TIME_TO_CLOSE = Duration.ofSeconds(2);

  private final Calls calls;
  private final Request request;
  private Json page;
  private Iterator<Json> items;
  private Address node;

  /** Opens a view for this listing request, and reads its first page. */
  Snapshot(Client client, Request listing) {
    calls = client.calls();
    request = listing.option("view", "new");
    readPage();
  }

  Stream<Json> stream() {
    return StreamSupport.stream(
        Spliterators.spliteratorUnknownSize(this, Spliterator.ORDERED | Spliterator.NONNULL), false)
        .onClose(this::close);
  }

  @Override
  public boolean hasNext() {
    while (!items.hasNext() && page.has("next")) {
      request.at(node).option("view", page.text("view")).option("after", page.text("next"));
      readPage();
    }
    return items.hasNext();
  }

  @Override
  public Json next() {
    hasNext();
    return items.next();
  }

  private void readPage() {
    var response = calls.call(request);
    node = response.node();
    page = response.json();
    items = page.objects("items", Function.identity()).iterator();
  }

  // A view that cannot be closed expires by itself.
  private void close() {
    if (page.has("view")) {
      calls.send(new Request("DELETE", "views").option("view", page.text("view")).at(node).once()
          .within(TIME_TO_CLOSE)).joinOr(null);
    }
  }
}
