package coterie.testing;

import coterie.Coterie;
import java.util.Optional;
import org.junit.jupiter.api.extension.ExtensionContext;
import org.junit.jupiter.api.extension.ParameterContext;
import org.junit.jupiter.api.extension.ParameterResolver;
import org.junit.platform.commons.support.AnnotationSupport;

/** The JUnit extension that {@link CoterieTest} registers. */
final class CoterieExtension implements ParameterResolver {
  private static final ExtensionContext.Namespace NAMESPACE =
      ExtensionContext.Namespace.create(CoterieExtension.class);

  /** JUnit closes stored values through AutoCloseable since 5.13, and CloseableResource before. */
  @SuppressWarnings("deprecation")
  private record Resource(Object value, Runnable cleanup)
      implements AutoCloseable, ExtensionContext.Store.CloseableResource {
    @Override
    public void close() {
      cleanup.run();
    }
  }

  @Override
  public boolean supportsParameter(ParameterContext parameter, ExtensionContext context) {
    var type = parameter.getParameter().getType();
    return type == LocalCluster.class || type == Coterie.class;
  }

  @Override
  @SuppressWarnings("deprecation") // JUnit 6 renames getOrComputeIfAbsent.
  public Object resolveParameter(ParameterContext parameter, ExtensionContext context) {
    // A test's store also returns the values of its class's store.
    var store = context.getStore(NAMESPACE);
    var local = (LocalCluster) store.getOrComputeIfAbsent(settings(context).orElseThrow(),
        CoterieExtension::start, Resource.class).value();
    if (parameter.getParameter().getType() == LocalCluster.class) {
      return local;
    }
    var client = local.connect();
    store.put(client, new Resource(client, client::close));
    return client;
  }

  private static Resource start(CoterieTest settings) {
    var local = LocalCluster.builder().nodes(settings.nodes()).args(settings.args()).start();
    return new Resource(local, local::close);
  }

  private static Optional<CoterieTest> settings(ExtensionContext context) {
    return AnnotationSupport.findAnnotation(context.getElement(), CoterieTest.class)
        .or(() -> context.getParent().flatMap(CoterieExtension::settings));
  }
}
