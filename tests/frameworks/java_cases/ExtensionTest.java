import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertNotSame;
import static org.junit.jupiter.api.Assertions.assertSame;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import coterie.Coterie;
import coterie.testing.CoterieTest;
import coterie.testing.LocalCluster;
import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Nested;
import org.junit.jupiter.api.RepeatedTest;
import org.junit.jupiter.api.Test;

/** Checks which cluster each JUnit parameter receives, and when it is closed. */
@CoterieTest(args = {"--tag", "from=class"})
class ExtensionTest {
  @Nested
  class PerTest {
    private static final List<LocalCluster> SEEN = new ArrayList<>();

    @BeforeEach
    void seed(Coterie client) {
      assertTrue(client.values().compareAndPut("seed", 0, "new"));
    }

    @RepeatedTest(2)
    void startsANewCluster(LocalCluster local, Coterie one, Coterie other) {
      SEEN.add(local);
      assertNotSame(one, other);
      assertEquals("new", one.values().get("seed").orElseThrow().text());
      assertEquals("class", other.members().get(0).tags().get("from"));
    }

    @AfterAll
    static void clustersAreClosed() {
      SEEN.forEach(local -> assertThrows(IllegalStateException.class, local::connect));
    }
  }

  @Nested
  class Shared {
    private static LocalCluster shared;

    @BeforeAll
    static void share(LocalCluster local) {
      shared = local;
    }

    @RepeatedTest(2)
    void closesOnlyTheClient(LocalCluster local, Coterie client) throws InterruptedException {
      assertSame(shared, local);
      assertTrue(client.lock("never released by the test").isValid());
    }

    @Test
    @CoterieTest(args = {"--tag", "from=method"})
    void otherSettingsStartAnotherCluster(Coterie client) {
      assertEquals("method", client.members().get(0).tags().get("from"));
    }
  }
}
