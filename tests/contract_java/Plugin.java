package contract;

import coterie.Cache;
import coterie.Coterie;
import java.util.function.Function;

/** A plugin that caches objects of its own class, and does not close its cache. */
public final class Plugin implements Function<Coterie, Object> {
  @Override
  public Object apply(Coterie cluster) {
    Cache<Plugin> cache = cluster.caches().getCache("plugin.pages", key -> new Plugin());
    Plugin page = cache.get("home");
    return page;
  }

  /** Returns an instance from a new class loader, as a host does after an upgrade. */
  @SuppressWarnings("unchecked")
  static Function<Coterie, Object> reload() throws Exception {
    try (var in = Plugin.class.getResourceAsStream("Plugin.class")) {
      var type = new Loader().define(in.readAllBytes());
      return (Function<Coterie, Object>) type.getConstructor().newInstance();
    }
  }

  private static final class Loader extends ClassLoader {
    Class<?> define(byte[] code) {
      return defineClass(null, code, 0, code.length);
    }
  }
}
