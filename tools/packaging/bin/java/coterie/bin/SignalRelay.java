package coterie.bin;

import java.io.IOException;
import java.lang.ProcessBuilder.Redirect;
import java.lang.invoke.MethodHandleProxies;
import java.lang.invoke.MethodHandles;
import java.lang.invoke.MethodType;
import java.nio.charset.StandardCharsets;
import java.util.List;

/** Runs a child process that receives this JVM's signals, and is killed if this JVM is. */
final class SignalRelay {
  private static final List<String> SIGNALS = List.of("HUP", "INT", "TERM", "USR1");
  /**
   * Sends each signal that its input names, and SIGKILL at the end of its input. If the shell has
   * received the signal itself, then it was for the whole process group, as with Ctrl-C. The child
   * already has it, and would take a second one as a request to stop immediately.
   */
  private static final String SCRIPT = """
      child=$1; shift
      trap '' QUIT
      for name; do trap "seen_$name=1 interrupted=1" "$name"; done
      while interrupted=; do
        if read -r name; then
          eval "seen=\\$seen_$name seen_$name="
          [ "$seen" ] || kill -s "$name" "$child"
        elif [ -z "$interrupted" ]; then
          kill -s KILL "$child"
          exit
        fi
      done
      """;

  private Process child;
  /** This is null on a system without a shell, where every signal becomes SIGTERM. */
  private Process shell;

  /** Returns the child's exit status, or 128 plus the number of the signal that ended it. */
  int run(ProcessBuilder command) throws IOException, InterruptedException {
    synchronized (this) {
      SIGNALS.forEach(this::handle);
      child = command.start();
      shell = startShell(child.pid());
    }
    int status = child.waitFor();
    if (shell != null) {
      shell.destroyForcibly().waitFor();
    }
    return status;
  }

  private static Process startShell(long pid) {
    var builder = new ProcessBuilder("/bin/sh", "-c", SCRIPT, "sh", Long.toString(pid));
    builder.command().addAll(SIGNALS);
    builder.environment().clear();
    try {
      return builder.redirectOutput(Redirect.DISCARD).redirectError(Redirect.DISCARD).start();
    } catch (IOException e) {
      return null;
    }
  }

  /** Uses reflection, because javac warns about sun.misc.Signal, which has no replacement. */
  private void handle(String name) {
    try {
      var signal = Class.forName("sun.misc.Signal");
      var handler = Class.forName("sun.misc.SignalHandler");
      var forward = MethodHandles.lookup()
          .bind(this, "forward", MethodType.methodType(void.class, String.class)).bindTo(name);
      signal.getMethod("handle", signal, handler).invoke(null,
          signal.getConstructor(String.class).newInstance(name),
          MethodHandleProxies.asInterfaceInstance(handler,
              MethodHandles.dropArguments(forward, 0, signal)));
    } catch (ReflectiveOperationException e) {
      System.err.println(Program.NAME + ": this JVM cannot pass on SIG" + name + ": " + e);
    }
  }

  private synchronized void forward(String name) {
    if (child != null && !askShellToSend(name)) {
      child.destroy();
    }
  }

  private boolean askShellToSend(String name) {
    if (shell == null) {
      return false;
    }
    try {
      shell.getOutputStream().write((name + "\n").getBytes(StandardCharsets.US_ASCII));
      shell.getOutputStream().flush();
      return true;
    } catch (IOException e) {
      return false;
    }
  }
}
