package coterie.internal;

import java.lang.System.Logger.Level;

/** Where the client says what it can't throw. */
public final class Log {
  private Log() { }

  public static void warn(String what, Throwable why) {
    System.getLogger("coterie").log(Level.WARNING, what, why);
  }
}
