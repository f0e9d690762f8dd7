package coterie;

import static org.junit.jupiter.api.Assertions.assertEquals;

import coterie.internal.Json;
import java.nio.charset.StandardCharsets;
import java.util.List;
import org.junit.jupiter.api.Test;

/** Health conditions in the status and in the members. */
final class HealthTest {
  private static Json json(String text) {
    return Json.parse(text.replace('\'', '"').getBytes(StandardCharsets.UTF_8));
  }

  @Test
  void conditionsAreTyped() {
    var status = Status.of(json("{'conditions':[{'code':'no_quorum','severity':'critical',"
        + "'subject_type':'node','subjects':['b'],'count':2,'summary':'s','remedy':'r'}]}"));
    assertEquals(List.of(new Status.HealthCondition("no_quorum", Status.Severity.CRITICAL, "node",
        List.of("b"), 2, "s", "r")), status.conditions());
    assertEquals(List.of("forming"), Member.of(json("{'conditions':['forming']}")).conditions());
    assertEquals(List.of(), Member.of(json("{}")).conditions());
  }
}
