package io.fairlead.clouddriver.core.base;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertNotEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.IOException;
import org.junit.jupiter.api.Test;

class ProxiesTest {
  /** Has the default methods of a later release. */
  public interface Added {
    default int limit() {
      return 3;
    }
  }

  public interface Greeter extends Added {
    String greet(String name);

    default String greet(String first, String... others) {
      return greet(first + " and " + String.join(" and ", others));
    }

    default void fail() throws IOException {
      throw new IOException("failed");
    }
  }

  private final Greeter greeter = Proxies.implement(Greeter.class, (method, arguments) -> "hello " + arguments[0]);

  @Test
  void implementationRunsDefaultMethods() {
    assertEquals("hello a", greeter.greet("a"));
    assertEquals("hello a and b and c", greeter.greet("a", "b", "c"));
    assertEquals(3, greeter.limit());
    assertEquals("failed", assertThrows(IOException.class, greeter::fail).getMessage());
  }

  @Test
  void implementationIsEqualOnlyToItself() {
    assertEquals(greeter, greeter);
    assertNotEquals(greeter, Proxies.implement(Greeter.class, (method, arguments) -> ""));
    assertEquals(System.identityHashCode(greeter), greeter.hashCode());
    assertTrue(greeter.toString().contains("Greeter"), greeter.toString());
  }

  @Test
  void wrapperKeepsTheTargetsOverrideOfADefaultMethod() {
    Added target = new Added() {
      @Override
      public int limit() {
        return 5;
      }
    };
    assertEquals(5, Proxies.wrap(Added.class, (method, arguments) -> method.invoke(target, arguments)).limit());
  }
}
