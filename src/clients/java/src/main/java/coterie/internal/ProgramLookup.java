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

  /**
   * Returns COTERIE_BIN, or the program of the platform's jar, or a name for the PATH.
   *
   * @throws IllegalStateException if the jar's program cannot be unpacked
   */
  public static String find(Map<String, String> environment) {
    var named = environment.getOrDefault("COTERIE_BIN", "");
    return named.isEmpty() ? packaged().map(Object::toString).orElse("coterie") : named;
  }

  private static Optional<?> packaged() {
    try {
      return (Optional<?>) Class.forName("coterie.bin.Program").getMethod("unpack").invoke(null);
    } catch (InvocationTargetException e) {
      throw new IllegalStateException(e.getCause().getMessage(), e.getCause());
    } catch (ReflectiveOperationException e) {
      return Optional.empty();
    }
  }
}
