package coterie;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;
import static support.Waiting.eventually;

import java.lang.ref.WeakReference;
import java.net.URL;
import java.net.URLClassLoader;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.function.Consumer;
import org.apache.felix.framework.FrameworkFactory;
import org.junit.jupiter.api.Test;

/** The client in an application that loads and unloads it. */
final class UnloadingTest extends Kit {
  private static final Path JAR = Path.of(System.getenv("JAR"));
  private static final String NODE = FOLDER.resolve("a").toString();

  @Test
  void unloadedPluginLeavesNoThreadSocketOrClassLoader() throws Exception {
    // The first one has a managed node, so it also makes the JVM start its process reaper.
    var loaders = new ArrayList<>(List.of(loadAndUnload(null)));
    long descriptors = descriptors();
    while (loaders.size() < 100) {
      loaders.add(loadAndUnload(NODE));
      assertEquals(List.of(), threads());
    }
    assertTrue(descriptors() <= descriptors);
    // Java 17 keeps the last loader until the next one comes.
    loaders.remove(99);
    eventually(() -> {
      System.gc();
      return loaders.stream().allMatch(loader -> loader.get() == null);
    });
  }

  @Test
  void jarIsABundleThatWorksInFelixAndExportsOnlyItsApi() throws Exception {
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
      assertTrue(entry != Coterie.class);
      try (var client = (AutoCloseable) entry.getMethod("connect", String[].class)
          .invoke(null, (Object) new String[] {NODE})) {
        assertTrue(entry.getMethod("status").invoke(client).toString().contains("node=a"));
      }
      assertFalse(bundle.getHeaders().get("Export-Package").contains("internal"));
      assertThrows(ClassNotFoundException.class, () -> bundle.loadClass("coterie.Kit"));
    } finally {
      felix.stop();
    }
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
