package coterie.internal;

import java.io.FileInputStream;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.security.SecureRandom;
import java.util.HexFormat;
import java.util.Map;
import java.util.Optional;

/** Identifies this process to the cluster. */
public final class ProcessIdentity {
  private static final SecureRandom RANDOM = new SecureRandom();

  private ProcessIdentity() { }

  public static String randomHex(int digits) {
    var bytes = new byte[digits / 2];
    RANDOM.nextBytes(bytes);
    return HexFormat.of().formatHex(bytes);
  }

  /** Returns a new instance name, without a DNS lookup. */
  public static String uniqueName() {
    var environment = System.getenv();
    var host = read("/proc/sys/kernel/hostname").orElse(
        environment.getOrDefault("HOSTNAME", environment.getOrDefault("COMPUTERNAME", "host")));
    return host + "-" + ProcessHandle.current().pid() + "-" + randomHex(8);
  }

  /** Returns the field with which a node detects this process's exit, if it is available. */
  public static Map<String, String> field() {
    try {
      var namespace = Files.readSymbolicLink(Path.of("/proc/self/ns/pid"));
      var boot = read("/proc/sys/kernel/random/boot_id").orElseThrow(IOException::new);
      var stat = read("/proc/self/stat").orElseThrow(IOException::new);
      // Field 2 is the command in parentheses, which may contain spaces.
      var started = stat.substring(stat.lastIndexOf(')') + 2).split(" ")[19];
      return Map.of("process",
          boot + " " + namespace + " " + ProcessHandle.current().pid() + " " + started);
    } catch (IOException | RuntimeException e) {
      // Other systems have no /proc, a different one, or no symbolic links.
      return Map.of();
    }
  }

  /** Reads a small file of the kernel, even if the thread is interrupted. */
  static Optional<String> read(String path) {
    try (var in = new FileInputStream(path)) {
      return Optional.of(new String(in.readNBytes(4096), StandardCharsets.ISO_8859_1).strip());
    } catch (IOException | SecurityException e) {
      return Optional.empty();
    }
  }
}
