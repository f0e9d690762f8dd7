package coterie;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.lang.reflect.Modifier;
import java.lang.reflect.RecordComponent;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Collections;
import java.util.List;
import java.util.Set;
import java.util.TreeSet;
import java.util.function.Consumer;
import java.util.jar.JarFile;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;

/**
 * Checks binary compatibility: the jar must still have every line of java-released-api.txt. After
 * a release, add the lines that main() prints for its jar.
 */
public final class ReleasedApi {
  public static void main(String[] arguments) throws Exception {
    describe(arguments[0]).forEach(System.out::println);
  }

  @Test
  void jarHasAllReleasedTypesMembersAndRecordComponents() throws Exception {
    var lost = new ArrayList<>(Files.readAllLines(Path.of(System.getenv("RELEASED_API"))));
    assertTrue(lost.size() > 100);
    lost.removeAll(describe(System.getenv("JAR")));
    assertEquals(List.of(), lost);
  }

  private static Set<String> describe(String jarFile) throws Exception {
    var lines = new TreeSet<String>();
    try (var jar = new JarFile(jarFile)) {
      for (var entry : Collections.list(jar.entries())) {
        if (entry.getName().matches("coterie/[A-Z][\\w$]*\\.class")) {
          describe(Class.forName(entry.getName().replace(".class", "").replace('/', '.')), lines);
        }
      }
    }
    return lines;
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
