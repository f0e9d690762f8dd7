package coterie.internal;

import java.util.Locale;

/**
 * The product's name, for strings that begin with it. When Maven Shade relocates the package, it
 * rewrites every string constant that begins like the package's name or path.
 */
public final class Product {
  /** This is computed, so that the compiler cannot put it into a string constant. */
  public static final String NAME = "Coterie".toLowerCase(Locale.ROOT);

  private Product() { }
}
