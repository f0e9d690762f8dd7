import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertNull;
import static org.junit.jupiter.api.Assertions.assertThrows;

import coterie.Coterie;
import coterie.CoterieException;
import coterie.testing.CoterieTest;
import coterie.testing.LocalCluster;
import java.io.IOException;
import java.io.Serializable;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.atomic.AtomicInteger;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.springframework.cache.annotation.CacheEvict;
import org.springframework.cache.annotation.CachePut;
import org.springframework.cache.annotation.Cacheable;
import org.springframework.context.support.GenericXmlApplicationContext;
import org.springframework.core.env.MapPropertySource;
import org.springframework.core.io.ByteArrayResource;

/** Uses Spring's annotations in two application contexts with the how-to page's configuration. */
@CoterieTest
class AnnotationsTest {
  /** XML calls the methods of CacheConfig, because CGLIB does not load in Debian's Spring. */
  private static final String BEANS = """
      <beans xmlns="http://www.springframework.org/schema/beans"
          xmlns:cache="http://www.springframework.org/schema/cache">
        <cache:annotation-driven/>
        <bean id="config" class="CacheConfig"/>
        <bean factory-bean="config" factory-method="cluster" autowire="constructor"/>
        <bean id="cacheManager" factory-bean="config" factory-method="cacheManager"
            autowire="constructor"/>
        <bean class="AnnotationsTest$DefaultShop"/>
      </beans>
      """;
  private static final AtomicInteger LOADS = new AtomicInteger();
  private static List<GenericXmlApplicationContext> contexts;
  private static Shop first;
  private static Shop second;

  record Price(String item, int version) implements Serializable { }

  interface Shop {
    @Cacheable("prices")
    default Price price(String item) {
      int version = LOADS.incrementAndGet();
      return item.equals("unknown") ? null : new Price(item, version);
    }

    @Cacheable(cacheNames = "prices", sync = true)
    default Price synchronizedPrice(String item) throws IOException {
      if (item.equals("broken")) {
        throw new IOException("the database is down");
      }
      return price(item);
    }

    @Cacheable("routes")
    default Optional<String> route(String from, String to) {
      LOADS.incrementAndGet();
      return Optional.of(from + " to " + to);
    }

    @CachePut(cacheNames = "prices", key = "#result.item()")
    default Price update(String item, int version) {
      return new Price(item, version);
    }

    @CacheEvict("prices")
    default void evict(String item) { }

    @CacheEvict(cacheNames = "prices", allEntries = true)
    default void evictAll() { }
  }

  static class DefaultShop implements Shop { }

  @BeforeAll
  static void start(LocalCluster local) {
    contexts = List.of(newContext(local), newContext(local));
    first = contexts.get(0).getBean(Shop.class);
    second = contexts.get(1).getBean(Shop.class);
  }

  private static GenericXmlApplicationContext newContext(LocalCluster local) {
    var context = new GenericXmlApplicationContext();
    context.getEnvironment().getPropertySources().addFirst(new MapPropertySource("test",
        Map.of("coterie.api", String.join(",", local.addresses()), "coterie.timeout-ms", 60_000)));
    context.setValidating(false);
    context.load(new ByteArrayResource(BEANS.getBytes()));
    context.refresh();
    return context;
  }

  @AfterAll
  static void stop() {
    var client = contexts.get(0).getBean(Coterie.class);
    contexts.forEach(GenericXmlApplicationContext::close);
    assertEquals("client_closed", assertThrows(CoterieException.class, client::status).code());
  }

  @BeforeEach
  void reset() {
    first.evictAll();
    LOADS.set(0);
  }

  @Test
  void sharesLoadsUpdatesAndEvictions() {
    assertEquals(new Price("tea", 1), first.price("tea"));
    assertEquals(new Price("tea", 1), second.price("tea"));
    second.update("tea", 70);
    assertEquals(new Price("tea", 70), first.price("tea"));
    first.evict("tea");
    assertEquals(new Price("tea", 2), second.price("tea"));
    second.evictAll();
    assertEquals(new Price("tea", 3), first.price("tea"));
  }

  @Test
  void cachesNull() throws IOException {
    assertNull(first.price("unknown"));
    assertNull(second.price("unknown"));
    assertNull(second.synchronizedPrice("unknown"));
    assertEquals(1, LOADS.get());
  }

  @Test
  void keepsArgumentsApart() {
    for (var shop : List.of(first, second)) {
      assertEquals(Optional.of("a,b to c"), shop.route("a,b", "c"));
      assertEquals(Optional.of("a to b,c"), shop.route("a", "b,c"));
    }
    assertEquals(2, LOADS.get());
  }

  @Test
  void synchronizedMethodsCacheResultsAndThrowTheirOwnExceptions() throws IOException {
    assertEquals(new Price("tea", 1), first.synchronizedPrice("tea"));
    assertEquals(new Price("tea", 1), second.synchronizedPrice("tea"));
    Support.assertFails(IOException.class, "is down", () -> first.synchronizedPrice("broken"));
  }
}
