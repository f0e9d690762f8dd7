package coterie.testing;

import java.lang.annotation.Documented;
import java.lang.annotation.ElementType;
import java.lang.annotation.Inherited;
import java.lang.annotation.Retention;
import java.lang.annotation.RetentionPolicy;
import java.lang.annotation.Target;
import org.junit.jupiter.api.extension.ExtendWith;

/**
 * Makes JUnit supply parameters of the types {@link LocalCluster} and {@link coterie.Coterie}. Each
 * {@code Coterie} parameter is a separate client. JUnit closes the clients and the cluster.
 *
 * <p>Each test has its own cluster, which its {@code @BeforeEach} and {@code @AfterEach} methods
 * also receive. If a {@code @BeforeAll} method or the constructor has such a parameter, the class's
 * tests share that cluster instead, except for those that are annotated with different settings.
 * With {@code COTERIE_EXTERNAL_NODE}, all tests share that node and its data.
 */
@Documented
@Inherited
@Retention(RetentionPolicy.RUNTIME)
@Target({ElementType.TYPE, ElementType.METHOD})
@ExtendWith(CoterieExtension.class)
public @interface CoterieTest {
  /** Returns the number of nodes: 1, 3 or 5. */
  int nodes() default 1;

  /** Returns additional arguments for {@code coterie run}. */
  String[] args() default {};
}
