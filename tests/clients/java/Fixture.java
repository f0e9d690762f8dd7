package coterie;

import java.io.IOException;
import java.time.Duration;
import org.junit.jupiter.api.AfterEach;

/** Provides each test with new clients, which send nothing until the test uses them. */
abstract class Fixture extends Kit {
  final Coterie a = at("a");
  final Coterie b = at("b");
  final Mock mock = new Mock();
  /** A client of the mock without sessions. */
  final Coterie plain = mock.builder().sessions(false).connect();
  /** A named instance with a session at the mock. */
  final Coterie named = mock.builder().instance("i").drain(Duration.ofMillis(200)).connect();

  @AfterEach
  void closeClients() throws IOException {
    // The mock responds to the close of a session, but not to the last requests of a stream.
    try (a; b; plain; mock) {
      named.close();
    }
  }
}
