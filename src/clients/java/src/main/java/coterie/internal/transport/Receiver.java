package coterie.internal.transport;

import coterie.internal.Json;

/** Receives the lines of a stream and then one outcome, unless its request is given up first. */
public interface Receiver {
  default void onLine(Json line, int length) { }

  /** Receives a successful response, or the end of a stream without an error. */
  void onAnswer(Response answer);

  void onFailure(Failure failure);
}
