package coterie;

import coterie.internal.Json;
import coterie.internal.transport.Request;
import java.util.function.Consumer;

/** Makes events of the lines of a stream, and knows where to go on. It is called on the loop. */
interface Source<T> {
  Request request();

  void onLine(Json line, Consumer<T> out);

  default void onDown(Consumer<T> out) { }

  /** Notes that the stream is leaving a node that is cut off. */
  default void onMove() { }
}
