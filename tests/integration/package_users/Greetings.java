import coterie.spring.CoterieCacheManager;
import coterie.testing.LocalCluster;

/** Uses the three installed jars: the fixture, the client, and the Spring cache. */
public final class Greetings {
  private Greetings() {}

  /** Writes a value with one client, and prints what another client reads. */
  public static void main(String[] arguments) {
    try (var local = LocalCluster.start()) {
      var writer = CoterieCacheManager.builder(local.connect()).build();
      var reader = CoterieCacheManager.builder(local.connect()).build();
      writer.getCache("greetings").put("en", "hello");
      System.out.println(reader.getCache("greetings").get("en", String.class));
    }
  }
}
