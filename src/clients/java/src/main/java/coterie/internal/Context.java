package coterie.internal;

/** The context in which an application has registered a callback: its context class loader. */
public record Context(ClassLoader loader) {
  public static Context current() {
    return new Context(Thread.currentThread().getContextClassLoader());
  }

  /** Returns a task that runs the callback in this context, and then restores the thread's own. */
  public Runnable bind(Runnable callback) {
    return () -> {
      var thread = Thread.currentThread();
      var previous = thread.getContextClassLoader();
      thread.setContextClassLoader(loader);
      try {
        callback.run();
      } finally {
        thread.setContextClassLoader(previous);
      }
    };
  }
}
