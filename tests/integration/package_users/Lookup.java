import coterie.internal.ProgramLookup;
import java.util.stream.IntStream;

/** Prints the program that the Java client would run, after several threads have looked for it. */
public final class Lookup {
  private Lookup() {}

  /** Prints one line if all threads agree. */
  public static void main(String[] arguments) {
    IntStream.range(0, 4).parallel().mapToObj(i -> ProgramLookup.find(System.getenv())).distinct()
        .forEach(System.out::println);
  }
}
