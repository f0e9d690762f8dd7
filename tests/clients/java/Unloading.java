package coterie;

import static coterie.Kit.FOLDER;
import static coterie.Kit.eventually;
import static coterie.Kit.fails;
import static coterie.Kit.holds;
import static coterie.Kit.same;
import static coterie.Kit.test;

import java.lang.ref.WeakReference;
import java.net.URL;
import java.net.URLClassLoader;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.function.Consumer;
import org.apache.felix.framework.FrameworkFactory;

/** The client in a host that loads and unloads it. */
final class Unloading {
  private static final Path JAR = Path.of(System.getenv("JAR"));
  private static final String NODE = FOLDER.resolve("a").toString();

  private Unloading() { }

  static void run() {
    test("a plugin unloaded 100 times leaves no thread or socket, and piles nothing up", () -> {
      // The first one has a managed node, so it also makes the JVM start its process reaper.
      var loaders = new ArrayList<>(List.of(loadAndUnload(null)));
      long descriptors = Kit.descriptors();
      while (loaders.size() < 100) {
        loaders.add(loadAndUnload(NODE));
        same(Kit.threads(), List.of());
      }
      holds(Kit.descriptors() <= descriptors);
      // Java 17 keeps the last loader until the next one comes.
      loaders.remove(99);
      eventually(() -> {
        System.gc();
        return loaders.stream().allMatch(loader -> loader.get() == null);
      });
    });
    test("the jar is a bundle that works in Felix, and exports only its API", () -> {
      var felix = new FrameworkFactory().newFramework(Map.of(
          "org.osgi.framework.storage", FOLDER.resolve("felix").toString(),
          "org.osgi.framework.system.packages", "javax.net.ssl",
          "org.osgi.framework.system.capabilities", "osgi.ee;osgi.ee=JavaSE;version:Version=17",
          "felix.service.urlhandlers", "false"));
      felix.start();
      try {
        var bundle = felix.getBundleContext().installBundle(JAR.toUri().toString());
        bundle.start();
        var entry = bundle.loadClass("coterie.Coterie");
        holds(entry != Coterie.class);
        try (var client = (AutoCloseable) entry.getMethod("connect", String[].class)
            .invoke(null, (Object) new String[] {NODE})) {
          holds(entry.getMethod("status").invoke(client).toString().contains("node=a"));
        }
        holds(!bundle.getHeaders().get("Export-Package").contains("internal"));
        fails(ClassNotFoundException.class, () -> bundle.loadClass("coterie.Kit"));
      } finally {
        felix.stop();
      }
    });
  }

  @SuppressWarnings("unchecked")
  private static WeakReference<ClassLoader> loadAndUnload(String address) throws Exception {
    var places = new URL[] {JAR.toUri().toURL(), FOLDER.resolve("classes").toUri().toURL()};
    var host = Thread.currentThread().getContextClassLoader();
    try (var loader = new URLClassLoader(places, ClassLoader.getPlatformClassLoader())) {
      Thread.currentThread().setContextClassLoader(loader);
      ((Consumer<String>) loader.loadClass("coterie.Plugin").getConstructor().newInstance())
          .accept(address);
      return new WeakReference<>(loader);
    } finally {
      Thread.currentThread().setContextClassLoader(host);
    }
  }
}
