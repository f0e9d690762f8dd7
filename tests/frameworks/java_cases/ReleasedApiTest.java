import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.lang.reflect.Modifier;
import java.lang.reflect.RecordComponent;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Collections;
import java.util.Set;
import java.util.TreeSet;
import java.util.function.Consumer;
import java.util.jar.JarFile;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;

/**
 * Checks binary compatibility with the previous release: the client and its modules have every line
 * of tests/clients/java-released-api.txt, except for those in java-removed-api.txt. After a
 * release, empty the latter, and replace the former with what main() prints for the released jars,
 * which must also be on the class path.
 */
final class ReleasedApiTest {
  private static final String PUBLIC_CLASS = "coterie/(?!internal/)[\\w$/]*\\.class";

  public static void main(String[] jars) throws Exception {
    var lines = new TreeSet<String>();
    for (var file : jars) {
      try (var jar = new JarFile(file)) {
        for (var entry : Collections.list(jar.entries())) {
          if (entry.getName().matches(PUBLIC_CLASS)) {
            describe(Class.forName(entry.getName().replace(".class", "").replace('/', '.')), lines);
          }
        }
      }
    }
    lines.forEach(System.out::println);
  }

  @Test
  void jarsLackOnlyTheListedPartsOfTheReleasedApi() throws Exception {
    var record = Path.of(System.getenv("RELEASED_API"));
    var lost = new ArrayList<>(Files.readAllLines(record));
    assertTrue(lost.size() > 100);
    var current = new TreeSet<String>();
    for (var name : lost.stream().map(line -> line.split(":")[0]).distinct().toList()) {
      describe(Class.forName("coterie." + name), current);
    }
    lost.removeAll(current);
    assertEquals(Files.readAllLines(record.resolveSibling("java-removed-api.txt")), lost);
  }

  private static void describe(Class<?> type, Set<String> lines) {
    if (!Modifier.isPublic(type.getModifiers())) {
      return;
    }
    Consumer<String> add = text -> lines.add(type.getName().substring("coterie.".length()) + ": "
        + text.replace(type.getName() + ".", "").replaceAll("^public |\\b([a-z]+\\.)+", ""));
    Stream.concat(Stream.ofNullable(type.getSuperclass()), Arrays.stream(type.getInterfaces()))
        .filter(parent -> Modifier.isPublic(parent.getModifiers()) && parent != Object.class)
        .forEach(parent -> add.accept("is a " + parent.getName()));
    Stream.of(type.getConstructors(), type.getDeclaredMethods(), type.getDeclaredFields())
        .<java.lang.reflect.Member>flatMap(Arrays::stream)
        .filter(member -> Modifier.isPublic(member.getModifiers()) && !member.isSynthetic())
        .filter(member -> !Set.of("equals", "hashCode", "toString").contains(member.getName()))
        .forEach(member -> add.accept(member.toString()));
    if (type.isRecord()) {
      add.accept("has the components "
          + Arrays.stream(type.getRecordComponents()).map(RecordComponent::getName).toList());
    } else if (type.isInterface()) {
      // A new abstract method would break the implementations of applications.
      add.accept("requires " + Arrays.stream(type.getMethods())
          .filter(method -> Modifier.isAbstract(method.getModifiers()))
          .map(method -> method.getName()).sorted().toList());
    }
  }
}
