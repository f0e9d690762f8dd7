package coterie.bin;

import java.io.FileOutputStream;
import java.io.IOException;
import java.io.InputStream;
import java.io.UncheckedIOException;
import java.nio.channels.FileChannel;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.LinkOption;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.nio.file.StandardOpenOption;
import java.nio.file.attribute.PosixFilePermission;
import java.nio.file.attribute.PosixFilePermissions;
import java.util.Comparator;
import java.util.List;
import java.util.Locale;
import java.util.Optional;
import java.util.Set;

/** The coterie program in this jar. The coterie client calls {@link #unpack()} by reflection. */
public final class Program {
  /** This is computed, because Maven Shade rewrites string constants that begin with it. */
  static final String NAME = "Coterie".toLowerCase(Locale.ROOT);
  static final String PLATFORM = System.getProperty("os.name").replace("Linux", "linux") + "-"
      + System.getProperty("os.arch").replace("amd64", "x86_64");
  private static final Set<PosixFilePermission> PRIVATE =
      PosixFilePermissions.fromString("rwx------");
  private static final int WRITABLE_BY_OTHERS = 0022;
  /**
   * A file lock excludes only other JVMs. Interned strings are shared by all class loaders, so
   * this one also excludes other copies of this class.
   */
  private static final Object JVM_LOCK = (NAME + ".bin.Program.unpack").intern();

  private Program() { }

  /** A line of the index. */
  private record Entry(long size, String name) {
    static Entry parse(String line) {
      var fields = line.split(" ", 2);
      return new Entry(Long.parseLong(fields[0]), fields[1]);
    }

    boolean isIn(Path directory) {
      return directory.resolve(name).toFile().length() == size;
    }
  }

  /**
   * Unpacks the program into {@code coterie-bin} in {@code $XDG_CACHE_HOME} or {@code ~/.cache},
   * unless it is there already. Any number of threads and JVMs may call this at once.
   *
   * @return the program's path, or nothing if this jar is for another platform
   * @throws IllegalStateException if the cache is not this user's, not writable or mounted noexec
   */
  public static Optional<Path> unpack() {
    try (var index = Program.class.getResourceAsStream(PLATFORM + "/index")) {
      return index == null ? Optional.empty() : Optional.of(unpack(index, cacheDirectory()));
    } catch (IOException e) {
      throw new IllegalStateException("cannot unpack the coterie program (" + e + "): set"
          + " XDG_CACHE_HOME to a directory where this user can write and run programs", e);
    }
  }

  /** The index starts with a directory name that is unique to the files' contents. */
  private static Path unpack(InputStream index, Path cache) throws IOException {
    var lines = new String(index.readAllBytes(), StandardCharsets.UTF_8).lines().toList();
    var directory = cache.resolve(lines.get(0));
    var entries = lines.stream().skip(1).map(Entry::parse).toList();
    createPrivateDirectories(cache);
    makePrivate(cache);
    if (!isPrivate(directory) || !entries.stream().allMatch(entry -> entry.isIn(directory))) {
      writeMissing(entries, directory);
    }
    var program = directory.resolve("bin/coterie");
    if (!Files.isExecutable(program)) {
      throw new IOException(program + " is not executable, probably because of a noexec mount");
    }
    return program;
  }

  private static Path cacheDirectory() throws IOException {
    var homes = new String[] {System.getenv("XDG_CACHE_HOME"), System.getenv("HOME") + "/.cache",
        System.getProperty("user.home") + "/.cache"};
    for (var home : homes) {
      if (home != null && home.startsWith("/")) {
        return Path.of(home, NAME + "-bin");
      }
    }
    throw new IOException("this user has no home directory");
  }

  private static void createPrivateDirectories(Path directory) throws IOException {
    if (!Files.isDirectory(directory)) {
      Files.createDirectories(directory, PosixFilePermissions.asFileAttribute(PRIVATE));
    }
  }

  /** Returns whether this is a directory of this user, and not a link to one. */
  private static boolean isOwn(Path directory) throws IOException {
    return Files.isDirectory(directory, LinkOption.NOFOLLOW_LINKS)
        && Files.getAttribute(directory, "unix:uid")
            .equals(Files.getAttribute(Path.of("/proc/self"), "unix:uid"));
  }

  private static boolean isPrivate(Path directory) throws IOException {
    try {
      return isOwn(directory)
          && ((int) Files.getAttribute(directory, "unix:mode") & WRITABLE_BY_OTHERS) == 0;
    } catch (NoSuchFileException e) {
      // Another JVM is replacing the directory.
      return false;
    }
  }

  /** Kubernetes lets the group write a whole volume whenever a pod with fsGroup starts. */
  private static void makePrivate(Path cache) throws IOException {
    if (isOwn(cache) && !isPrivate(cache)) {
      Files.setPosixFilePermissions(cache, PRIVATE);
    }
    if (!isPrivate(cache)) {
      throw new IOException(cache + " is a link, belongs to another user, or others can write it");
    }
  }

  /** The directory itself goes last, so whatever remains after a crash is still not private. */
  private static void deleteTree(Path directory) throws IOException {
    try (var paths = Files.walk(directory)) {
      for (var path : paths.sorted(Comparator.reverseOrder()).toList()) {
        Files.delete(path);
      }
    } catch (UncheckedIOException e) {
      throw e.getCause();
    }
  }

  /**
   * Starts again if others could have changed the directory. Each file appears atomically, so the
   * next call completes the work of a JVM that was killed.
   */
  private static void writeMissing(List<Entry> entries, Path directory) throws IOException {
    synchronized (JVM_LOCK) {
      try (var lock = FileChannel.open(directory.resolveSibling("lock"), StandardOpenOption.CREATE,
          StandardOpenOption.WRITE, LinkOption.NOFOLLOW_LINKS)) {
        lock.lock();
        if (Files.exists(directory, LinkOption.NOFOLLOW_LINKS) && !isPrivate(directory)) {
          deleteTree(directory);
        }
        createPrivateDirectories(directory);
        for (var entry : entries) {
          if (!entry.isIn(directory)) {
            write(entry.name(), directory);
          }
        }
      }
    }
  }

  private static void write(String name, Path directory) throws IOException {
    var partial = directory.resolve("partial");
    try (var input = Program.class.getResourceAsStream(PLATFORM + "/" + name);
        var output = new FileOutputStream(partial.toFile())) {
      if (input == null) {
        throw new IOException(name + " is missing from the jar");
      }
      input.transferTo(output);
      Files.setPosixFilePermissions(partial, PRIVATE);
      output.getFD().sync();
    }
    var file = directory.resolve(name);
    createPrivateDirectories(file.getParent());
    Files.move(partial, file, StandardCopyOption.ATOMIC_MOVE);
  }
}
