package coterie.internal;

import java.lang.System.Logger.Level;

/** Where the client says what it can't throw. */
public final class Log {
  private Log() { }

  public static void warn(String what, Throwable why) {
    System.getLogger(Product.NAME).log(Level.WARNING, what, why);
  }

  /** Logs the field `warning` of a node's response, if there is one. The body may be null. */
  public static void nodeWarning(String subject, Json body) {
    if (body != null && body.has("warning")) {
      write("warn", subject + ": " + body.text("warning"));
    }
  }

  /**
   * Logs a warning about a shutdown. While the JVM exits, it also goes to standard error, because
   * logging frameworks close their outputs in shutdown hooks of their own.
   */
  public static void warnEvenAtExit(String what) {
    if (isExiting()) {
      System.err.println(Product.NAME + ": " + what);
    }
    write("warn", what);
  }

  private static boolean isExiting() {
    try {
      Runtime.getRuntime().removeShutdownHook(Thread.currentThread());
      return false;
    } catch (IllegalStateException | SecurityException e) {
      return e instanceof IllegalStateException;
    }
  }

  /** Logs a message at one of the node's levels, and drops it if the application's logger fails. */
  static void write(String level, String message) {
    try {
      System.getLogger(Product.NAME).log(switch (level) {
        case "debug" -> Level.DEBUG;
        case "warn" -> Level.WARNING;
        case "error" -> Level.ERROR;
        default -> Level.INFO;
      }, message);
    } catch (RuntimeException | Error e) {
      return;
    }
  }
}
