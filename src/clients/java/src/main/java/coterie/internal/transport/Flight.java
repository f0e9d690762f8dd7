package coterie.internal.transport;

import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import java.util.function.Consumer;

/** One HTTP request that carries a single attempt or a batch of them. It runs on the loop. */
final class Flight implements Exchange.Listener {
  /** The time to send one byte at 1 MB/s. The kernel hides the progress of what it has buffered. */
  static final long NANOS_PER_BYTE = 1000;

  private final Endpoint endpoint;
  private final List<Attempt> items;
  private final Consumer<Flight> onFinished;
  private final Exchange exchange;
  private final long nanosToSend;
  private int unfinished;
  private int responses;
  private boolean over;

  /** Sends the items. Without any, it only finds out whether the address accepts batches. */
  Flight(Transport transport, Endpoint endpoint, List<Attempt> items,
      Consumer<Flight> onFinished) {
    this.endpoint = endpoint;
    this.items = items;
    this.onFinished = onFinished;
    unfinished = items.size();
    long silence = transport.options().attemptTimeout();
    long connectTimeout = items.isEmpty() ? silence : Long.MAX_VALUE;
    var requests = new ArrayList<Request>(items.size());
    for (var item : items) {
      requests.add(item.board(this));
      silence = Math.max(silence, item.silence());
      connectTimeout = Math.min(connectTimeout, item.connectTimeout());
    }
    var request = isBatch() ? Request.batchOf(requests) : requests.get(0);
    nanosToSend = request.bodyLength() * NANOS_PER_BYTE;
    // Each item has its own timer, so this limit only matters after the last frame of a batch.
    exchange = new Exchange(transport, endpoint.node(), request,
        silence + nanosToSend + EventStream.PATIENCE,
        isBatch() ? new FrameParser(items.size(), this::onFrame) : null, this)
        .connectWithin(connectTimeout);
  }

  /** Returns the System.nanoTime() from which the node's silence counts. */
  long activeAt() {
    return exchange.activeAt() + (exchange.hasHeard() ? 0 : nanosToSend);
  }

  IOException timeoutError(long nanos) {
    return exchange.timeoutError(nanos);
  }

  /**
   * Lets one item leave, and returns whether the node may have received it or may still do so. The
   * item's bytes stay in the request, so only a closed and incomplete request rules that out. The
   * connection closes once no item waits for it, unless the response is about to end.
   */
  boolean leave() {
    if (--unfinished == 0 && responses < items.size()) {
      finish();
    }
    return !over || exchange.wasSent();
  }

  @Override
  public void onResponse(Response response) {
    finish();
    if (!isBatch()) {
      items.get(0).onResponse(response);
    } else if (response.status() == 200 && responses == items.size()) {
      endpoint.onBatchAccepted();
    } else {
      onFailure(Failure.ofStatus(endpoint.node(), response));
    }
  }

  @Override
  public void onFailure(Failure failure) {
    finish();
    if (isBatch() && (items.isEmpty() || !failure.isTooLarge())) {
      endpoint.onBatchFailed();
    }
    if (!items.isEmpty()) {
      endpoint.onFailure(failure);
    }
    // This refusal concerns only the batch, of which no item has started.
    boolean splits = isBatch() && failure.isTooLarge();
    items.forEach(splits ? Attempt::requeue : item -> item.fail(failure));
  }

  private boolean isBatch() {
    return items.size() != 1;
  }

  private void onFrame(int index, Response response) {
    responses++;
    items.get(index).onResponse(response);
  }

  private void finish() {
    if (!over) {
      over = true;
      exchange.close();
      onFinished.accept(this);
    }
  }
}
