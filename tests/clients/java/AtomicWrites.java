package coterie;

import static coterie.Kit.holds;
import static coterie.Kit.test;

import java.lang.management.BufferPoolMXBean;
import java.lang.management.ManagementFactory;
import java.util.Arrays;
import java.util.Random;

/** Atomic files. The conformance scenarios cover the behaviour that all languages share. */
final class AtomicWrites {
  private AtomicWrites() { }

  static void run() {
    test("a large file leaves no native buffer of its size behind", () -> {
      var content = new byte[(16 << 20) + 1];
      new Random(1).nextBytes(content);
      var file = Kit.FOLDER.resolve("large");
      long before = nativeBytes();
      AtomicFiles.atomicWrite(file, content);
      holds(Arrays.equals(AtomicFiles.atomicRead(file), content));
      holds(nativeBytes() - before < content.length / 2);
    });
  }

  private static long nativeBytes() {
    return ManagementFactory.getPlatformMXBeans(BufferPoolMXBean.class).stream()
        .mapToLong(BufferPoolMXBean::getTotalCapacity).sum();
  }
}
