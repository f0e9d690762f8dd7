package coterie.bin;

import java.io.IOException;
import java.nio.charset.Charset;
import java.util.ArrayList;
import java.util.List;

/** Runs the CLI for {@code java -jar}, as a child process, because a JVM cannot replace itself. */
final class Main {
  private static final int CANNOT_RUN = 126;

  private Main() { }

  public static void main(String[] arguments) throws InterruptedException {
    try {
      System.exit(run(arguments));
    } catch (IOException | IllegalStateException e) {
      System.err.println(Program.NAME + ": " + e.getMessage());
      System.exit(CANNOT_RUN);
    }
  }

  private static int run(String[] arguments) throws IOException, InterruptedException {
    // The JVM replaces bytes that are invalid in its locale, which would corrupt keys and values.
    var text = String.join(" ", arguments);
    if (text.contains("\uFFFD") || !Charset.defaultCharset().newEncoder().canEncode(text)) {
      throw new IOException("an argument is not valid text in this locale: set LC_ALL=C.UTF-8");
    }
    var program = Program.unpack().orElseThrow(
        () -> new IOException("this jar has no program for " + Program.PLATFORM));
    var command = new ArrayList<>(List.of(program.toString()));
    command.addAll(List.of(arguments));
    return new SignalRelay().run(new ProcessBuilder(command).inheritIO());
  }
}
