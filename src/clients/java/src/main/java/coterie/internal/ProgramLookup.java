package coterie.internal;

import java.lang.reflect.InvocationTargetException;
import java.util.Map;
import java.util.Optional;

/** Finds the coterie program for managed nodes and test clusters. */
public final class ProgramLookup {
  /** The advice in errors about a missing program. */
  public static final String ADVICE = "add the jar coterie-bin-linux-"
      + System.getProperty("os.arch").replace("amd64", "x86_64")
      + " to the class path, add the coterie CLI to PATH, or set COTERIE_BIN to its path";

  private ProgramLookup() { }

  /** Returns the address of a node that takes the place of the program, if there is one. */
  public static Optional<String> externalNode(Map<String, String> environment) {
    return Optional.ofNullable(environment.get("COTERIE_EXTERNAL_NODE")).map(String::strip)
        .filter(address -> !address.isEmpty());
  }

  /** Throws IllegalStateException unless the program can run on this operating system. */
  public static void checkPlatform() {
    var system = System.getProperty("os.name");
    if (!system.equals("Linux")) {
      throw new IllegalStateException("cannot start a node on " + system + ", because a node runs"
          + " only on Linux: run one in a container, and set COTERIE_EXTERNAL_NODE to its address."
          + " See \"Develop on macOS or Windows\" in docs/how-to/install.md");
    }
  }

  /**
   * Returns COTERIE_BIN, or the program of the platform's jar, or a name for the PATH.
   *
   * @throws IllegalStateException if the jar's program cannot be unpacked
   */
  public static String find(Map<String, String> environment) {
    var named = environment.getOrDefault("COTERIE_BIN", "");
    if (!named.isEmpty()) {
      return named;
    }
    // A relocation rewrites only the first name, and may or may not include the platform's jar.
    return packaged("coterie.bin.Program").or(() -> packaged(Product.NAME + ".bin.Program"))
        .orElse(Product.NAME);
  }

  private static Optional<String> packaged(String className) {
    try {
      var path = (Optional<?>) Class.forName(className).getMethod("unpack").invoke(null);
      return path.map(Object::toString);
    } catch (InvocationTargetException e) {
      throw new IllegalStateException(e.getCause().getMessage(), e.getCause());
    } catch (ReflectiveOperationException e) {
      return Optional.empty();
    }
  }
}
