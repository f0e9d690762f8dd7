import java.io.PrintWriter;
import java.io.StringWriter;
import java.util.Arrays;
import org.junit.platform.engine.TestExecutionResult;
import org.junit.platform.engine.discovery.DiscoverySelectors;
import org.junit.platform.engine.support.descriptor.MethodSource;
import org.junit.platform.launcher.TagFilter;
import org.junit.platform.launcher.TestExecutionListener;
import org.junit.platform.launcher.TestIdentifier;
import org.junit.platform.launcher.core.LauncherDiscoveryRequestBuilder;
import org.junit.platform.launcher.core.LauncherFactory;

/** Runs the named JUnit classes, and prints each test's status, name and error on one line. */
final class Runner implements TestExecutionListener {
  public static void main(String[] classes) {
    var request = LauncherDiscoveryRequestBuilder.request()
        .selectors(Arrays.stream(classes).map(DiscoverySelectors::selectClass).toList())
        .configurationParameter("junit.jupiter.execution.timeout.default", "4m");
    if (!Boolean.getBoolean("long")) {
      request.filters(TagFilter.excludeTags("long"));
    }
    LauncherFactory.create().execute(request.build(), new Runner());
  }

  @Override
  public void executionFinished(TestIdentifier test, TestExecutionResult result) {
    if (test.isTest() || result.getThrowable().isPresent()) {
      var trace = new StringWriter();
      result.getThrowable().ifPresent(error -> error.printStackTrace(new PrintWriter(trace)));
      var name = test.getSource().orElse(null) instanceof MethodSource method
          ? method.getClassName() + "." + method.getMethodName() : test.getDisplayName();
      System.out.println(result.getStatus() + "\t" + name + "\t"
          + trace.toString().replaceAll("\tat (org|java)\\..*\n", "").replace('\n', ' '));
    }
  }
}
