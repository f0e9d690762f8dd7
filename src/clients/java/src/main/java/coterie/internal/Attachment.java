package coterie.internal;

import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.io.InputStream;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.Map;
import java.util.concurrent.TimeUnit;

/**
 * This process's claim on a managed node: a `coterie attach` command, which keeps the node running
 * while its standard input is open. One daemon thread reads the command's output, and runs it again
 * if it dies. The protocol is in docs/reference/managed-node.md.
 */
public final class Attachment {
  private static final long MIN_BACKOFF = TimeUnit.MILLISECONDS.toNanos(100);
  private static final long MAX_BACKOFF = TimeUnit.SECONDS.toNanos(5);
  /** A command that has run for this long resets the backoff. */
  private static final long STABLE_AFTER = TimeUnit.SECONDS.toNanos(10);
  private static final int FAILURES_TO_REPORT = 3;
  /** The command's own limits come first, because its errors say more than a timeout here. */
  private static final long MARGIN = TimeUnit.SECONDS.toNanos(2);
  private static final long TIME_TO_EXIT = TimeUnit.SECONDS.toNanos(25) + MARGIN;
  private static final long TIME_TO_HAND_OVER = TimeUnit.SECONDS.toNanos(5) + MARGIN;
  private static final int MAX_LINE = 256 << 10;

  private final Command command;
  private final Reporter reporter;
  private final Thread thread = new Thread(null, this::supervise, Product.NAME + "-node", 0, false);
  private String program;
  private Process process;
  private Json ready;
  private Problem startError;
  private boolean closed;
  /** The running command is ready, accepts the line `exiting`, and has not answered it yet. */
  private boolean canHandOver;

  /** Describes the command. `settings` is one line of JSON, and `timeout` limits each start. */
  public record Command(Map<String, String> environment, byte[] settings, Duration timeout) { }

  public Attachment(Command command, Reporter reporter) {
    this.command = command;
    this.reporter = reporter;
    thread.setDaemon(true);
  }

  /** Runs the command and returns its `ready` line. The caller has to close this in any case. */
  public Json start(boolean interruptible) throws Problem {
    long deadline = System.nanoTime() + Threads.nanos(command.timeout()) + MARGIN;
    thread.start();
    synchronized (this) {
      Threads.waitUntil(deadline, () -> ready != null || startError != null, nanos -> {
        try {
          TimeUnit.NANOSECONDS.timedWait(this, nanos);
        } catch (InterruptedException e) {
          if (interruptible) {
            failStart(Problem.interrupted());
          }
          throw e;
        }
      });
      if (ready != null) {
        return ready;
      }
      throw startError != null ? startError : new Problem("timeout", "the node was not ready after "
          + command.timeout().toMillis() + " ms: see run/log in its data directory");
    }
  }

  /**
   * Detaches, and blocks until the command has exited. If this was the node's last process, the
   * node has then handed over its leadership. Several threads may call this.
   */
  public void close() {
    Process last;
    synchronized (this) {
      closed = true;
      last = process;
      notifyAll();
    }
    if (last != null) {
      closeInput(last);
    }
    if (Thread.currentThread() != thread && !Threads.join(thread, System.nanoTime() + TIME_TO_EXIT)
        && last != null) {
      Log.warn("the command coterie attach has not exited in time, so it is being killed", null);
      // Unlike the method of Process, this does not wait for the thread that reads the output.
      last.toHandle().destroyForcibly();
      Threads.join(thread, System.nanoTime() + MARGIN);
    }
  }

  /**
   * Reports that this process will exit without detaching. If no other process stays, this blocks
   * until the node has handed over its leadership. The node keeps serving.
   */
  public synchronized void announceExit() {
    if (canHandOver && send(process, "exiting\n".getBytes(StandardCharsets.UTF_8))) {
      Threads.waitUntil(System.nanoTime() + TIME_TO_HAND_OVER, () -> !canHandOver,
          left -> TimeUnit.NANOSECONDS.timedWait(this, left));
    }
  }

  private synchronized void endHandover() {
    canHandOver = false;
    notifyAll();
  }

  private void supervise() {
    for (int failures = 1;; failures++) {
      long startedAt = System.nanoTime();
      var run = new Run();
      var why = run.execute();
      endHandover();
      if (failStart(why) || isClosed()) {
        return;
      }
      if (run.wasReady && run.error != null) {
        // If the data directory was deleted, another command would form a new, empty cluster.
        reporter.report("the managed node is no longer kept running", why);
        return;
      }
      if (run.wasReady && System.nanoTime() - startedAt > STABLE_AFTER) {
        failures = 1;
      }
      if (failures < FAILURES_TO_REPORT) {
        Log.write("warn", "attaching to the managed node again: " + why.getMessage());
      } else {
        reporter.reportRecurring("the client cannot keep its managed node running", why);
      }
      pause(Math.min(MIN_BACKOFF << Math.min(failures - 1, 10), MAX_BACKOFF));
    }
  }

  private synchronized void pause(long nanos) {
    Threads.waitUntil(System.nanoTime() + nanos, this::isClosed,
        left -> TimeUnit.NANOSECONDS.timedWait(this, left));
  }

  private synchronized boolean isClosed() {
    return closed;
  }

  /** Makes start() fail and returns true, unless the node has been ready. */
  private synchronized boolean failStart(Problem why) {
    if (ready == null && startError == null) {
      startError = why;
      notifyAll();
    }
    return ready == null;
  }

  private synchronized void onReady(Json line) {
    ready = line;
    canHandOver = line.flag("exiting");
    notifyAll();
  }

  /** Returns the new process, or null after close(). */
  private synchronized Process launch() throws IOException {
    if (closed) {
      return null;
    }
    ProgramLookup.checkPlatform();
    program = ProgramLookup.find(command.environment());
    var builder = new ProcessBuilder(program, "attach", "--timeout",
        TimeUnit.NANOSECONDS.toMillis(Threads.nanos(command.timeout())) + "ms");
    // Copying the JVM's own variables would corrupt those that it cannot decode.
    if (!command.environment().equals(System.getenv())) {
      builder.environment().clear();
      builder.environment().putAll(command.environment());
    }
    process = builder.redirectErrorStream(true).start();
    return process;
  }

  /** Returns false if the command has already exited, in which case its output says why. */
  private static boolean send(Process attached, byte[] line) {
    try {
      attached.getOutputStream().write(line);
      attached.getOutputStream().flush();
      return true;
    } catch (IOException e) {
      return false;
    }
  }

  private static void closeInput(Process attached) {
    try {
      attached.getOutputStream().close();
    } catch (IOException e) {
      // The command has already exited.
      return;
    }
  }

  /** Returns the next line, of which it keeps at most MAX_LINE bytes, or null at the end. */
  private static byte[] readLine(InputStream in) throws IOException {
    var line = new ByteArrayOutputStream();
    for (int next = in.read(); next != '\n'; next = in.read()) {
      if (next < 0) {
        return line.size() == 0 ? null : line.toByteArray();
      }
      if (line.size() < MAX_LINE) {
        line.write(next);
      }
    }
    return line.toByteArray();
  }

  /** One execution of the command. */
  private final class Run {
    private boolean wasReady;
    private Problem error;
    /** The last line that was not JSON, which usually comes from standard error. */
    private String remark = "";

    /** Blocks until the command has exited, and returns the reason. */
    Problem execute() {
      Process attached;
      try {
        attached = launch();
      } catch (IllegalStateException e) {
        return new Problem("no_node", e.getMessage(), e);
      } catch (IOException | RuntimeException | OutOfMemoryError e) {
        return new Problem("no_node", "cannot run the coterie program: " + ProgramLookup.ADVICE
            + " (" + e.getMessage() + ")", e);
      }
      if (attached == null) {
        return Problem.closed();
      }
      send(attached, command.settings());
      try (var output = attached.getInputStream()) {
        for (var line = readLine(output); line != null; line = readLine(output)) {
          onLine(line);
        }
      } catch (IOException | OutOfMemoryError e) {
        remark = e.toString();
      }
      closeInput(attached);
      while (attached.isAlive()) {
        Threads.waitUntil(System.nanoTime() + TIME_TO_EXIT, () -> !attached.isAlive(),
            nanos -> attached.waitFor(nanos, TimeUnit.NANOSECONDS));
        attached.toHandle().destroyForcibly();
      }
      return error != null ? error : describeExit(attached.exitValue());
    }

    private void onLine(byte[] bytes) {
      Json line;
      try {
        line = Json.parse(bytes);
      } catch (IllegalArgumentException e) {
        remark = new String(bytes, StandardCharsets.UTF_8).strip();
        return;
      }
      switch (line.text("type")) {
        case "log" -> Log.write(line.text("level"), line.text("message"));
        case "error" -> error = new Problem(line.text("code"), line.text("message"));
        case "ready" -> {
          wasReady = true;
          onReady(line);
        }
        case "exiting" -> endHandover();
        default -> { }
      }
    }

    private Problem describeExit(int status) {
      return new Problem("no_node", program + " attach exited with status " + status
          + (remark.isEmpty() ? "" : ": " + remark));
    }
  }
}
