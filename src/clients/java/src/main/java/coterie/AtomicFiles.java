package coterie;

import coterie.internal.ProcessIdentity;
import coterie.internal.Product;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.channels.Channels;
import java.nio.channels.FileChannel;
import java.nio.charset.StandardCharsets;
import java.nio.file.FileSystemException;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.nio.file.StandardOpenOption;
import java.nio.file.attribute.BasicFileAttributes;
import java.nio.file.attribute.PosixFileAttributeView;
import java.nio.file.attribute.PosixFileAttributes;
import java.util.Arrays;

/**
 * Replaces and reads files that other machines may read at the same time, such as those in the
 * {@link Coterie#sharedDirectory}. These methods need no node, and have no timeout.
 */
public final class AtomicFiles {
  private static final String MAGIC = Product.NAME + "2";
  private static final String NATIVE_MAGIC = Product.NAME + "1";
  private static final int HEADER_SIZE = 32;
  private static final int MAX_SIZE = Integer.MAX_VALUE - 2 * HEADER_SIZE;
  /** The JVM copies each write to a native buffer, which the thread then keeps. */
  private static final int MAX_WRITE = 64 << 10;
  /** A network file system may drop a file that is replaced while it is being read. */
  private static final int READ_ATTEMPTS = 3;

  private AtomicFiles() { }

  /**
   * Replaces the file by writing, syncing and renaming a temporary file in the same directory. The
   * new file has the old one's permissions, and a 32-byte header with a checksum, so read it with
   * {@link #atomicRead}. The last of several writers wins. A crash may leave a
   * {@code .coterie-*.part} file, which is safe to delete.
   *
   * @throws CoterieException with the code {@code not_found} if the directory does not exist,
   *     {@code limit} if there is no space, or {@code unavailable} after another I/O error
   * @throws IndeterminateException if the file is in place but may not survive a power failure
   */
  public static void atomicWrite(Path file, byte[] content) {
    var part = file.toAbsolutePath()
        .resolveSibling("." + Product.NAME + "-" + ProcessIdentity.randomHex(32) + ".part");
    // An interrupted thread cannot use a FileChannel.
    boolean wasInterrupted = Thread.interrupted();
    try {
      replace(file, part, content);
      syncDirectory(file, part.getParent());
    } finally {
      if (wasInterrupted) {
        Thread.currentThread().interrupt();
      }
    }
  }

  /**
   * Returns the content of a file that {@link #atomicWrite} wrote, in any client's language.
   *
   * @throws CoterieException with the code {@code not_found} if the file does not exist,
   *     {@code bad_argument} if it is damaged or has another format, or {@code unavailable} after
   *     an I/O error
   */
  public static byte[] atomicRead(Path file) {
    for (int attempt = 1;; attempt++) {
      try {
        return read(file);
      } catch (IOException e) {
        if (attempt == READ_ATTEMPTS || !says(e, "stale")) {
          throw failure(file, "read", e);
        }
      }
    }
  }

  private static void replace(Path file, Path part, byte[] content) {
    try {
      try (var channel =
          FileChannel.open(part, StandardOpenOption.CREATE_NEW, StandardOpenOption.WRITE)) {
        copyPermissions(file, part);
        var out = Channels.newOutputStream(channel);
        out.write(headerOf(content));
        for (int at = 0, length; at < content.length; at += length) {
          length = Math.min(MAX_WRITE, content.length - at);
          out.write(content, at, length);
        }
        sync(channel);
      }
      Files.move(part, file, StandardCopyOption.ATOMIC_MOVE);
    } catch (IOException e) {
      var error = failure(file, "written", e);
      try {
        Files.deleteIfExists(part);
      } catch (IOException another) {
        error.addSuppressed(another);
      }
      throw error;
    }
  }

  private static void copyPermissions(Path from, Path to) {
    try {
      var old = Files.readAttributes(from, PosixFileAttributes.class);
      if (old.isRegularFile()) {
        var view = Files.getFileAttributeView(to, PosixFileAttributeView.class);
        view.setPermissions(old.permissions());
        view.setGroup(old.group());
      }
    } catch (IOException | UnsupportedOperationException e) {
      // There is no old file, or the file system does not permit the change.
      return;
    }
  }

  private static void syncDirectory(Path file, Path directory) {
    FileChannel channel;
    try {
      channel = FileChannel.open(directory);
    } catch (IOException e) {
      // Some systems cannot open a directory.
      return;
    }
    try (channel) {
      sync(channel);
    } catch (IOException e) {
      throw new IndeterminateException(file + " was written, but its directory cannot be synced:"
          + " the file may be lost in a power failure", e);
    }
  }

  private static void sync(FileChannel channel) throws IOException {
    try {
      channel.force(true);
    } catch (IOException e) {
      // Some file systems have nothing to sync.
      if (!says(e, "invalid argument|not supported|not implemented")) {
        throw e;
      }
    }
  }

  private static byte[] read(Path file) throws IOException {
    if (!Files.readAttributes(file, BasicFileAttributes.class).isRegularFile()) {
      throw invalid(file, "is not a regular file");
    }
    try (var in = Files.newInputStream(file)) {
      var header = in.readNBytes(HEADER_SIZE);
      var text = new String(header, StandardCharsets.ISO_8859_1);
      if (text.startsWith(NATIVE_MAGIC)) {
        throw invalid(file, "was written by the C++ library, whose checksum this client cannot"
            + " verify: read it from C++, or write it with a client");
      }
      if (!text.startsWith(MAGIC)) {
        throw invalid(file, "was not written by atomicWrite");
      }
      long size = header.length < HEADER_SIZE ? -1 : ByteBuffer.wrap(header).getLong(8);
      var content = in.readNBytes(size < 0 || size > MAX_SIZE ? 0 : (int) size);
      if (content.length != size || in.read() >= 0) {
        throw invalid(file, "is damaged: its length differs from the length that was written");
      }
      if (!Arrays.equals(header, headerOf(content))) {
        throw invalid(file, "is damaged: its checksum does not match its content");
      }
      return content;
    }
  }

  private static byte[] headerOf(byte[] content) {
    return ByteBuffer.allocate(HEADER_SIZE).put(MAGIC.getBytes(StandardCharsets.US_ASCII))
        .putLong(content.length).put(Sha256.of(content), 0, 16).array();
  }

  private static CoterieException invalid(Path file, String defect) {
    return Errors.of("bad_argument", file + " " + defect);
  }

  private static CoterieException failure(Path file, String action, IOException e) {
    var code = e instanceof NoSuchFileException || says(e, "not a directory") ? "not_found"
        : says(e, "no space|quota|too large") ? "limit" : "unavailable";
    return new CoterieException(code, file + " cannot be " + action + ": " + e, e);
  }

  /** Matches the system's description of the error, because Java does not expose its number. */
  private static boolean says(IOException e, String pattern) {
    var reason = e instanceof FileSystemException known ? known.getReason() : e.getMessage();
    return reason != null && reason.matches("(?is).*(" + pattern + ").*");
  }
}
