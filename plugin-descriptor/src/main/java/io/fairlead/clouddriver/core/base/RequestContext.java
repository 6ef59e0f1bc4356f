package io.fairlead.clouddriver.core.base;

import java.util.HashMap;
import java.util.Map;
import java.util.Objects;
import java.util.concurrent.Callable;
import java.util.stream.Stream;
import org.slf4j.MDC;
import org.springframework.web.context.request.RequestAttributes;
import org.springframework.web.context.request.RequestContextHolder;

/** Reads the Spinnaker headers of the current request, which Clouddriver keeps in the thread's logging context. */
public final class RequestContext {
  public static final String USER = "X-SPINNAKER-USER", EXECUTION = "X-SPINNAKER-EXECUTION-ID";
  public static final String APPLICATION = "X-SPINNAKER-APPLICATION", ACCOUNTS = "X-SPINNAKER-ACCOUNTS";
  public static final String ORIGIN = "X-SPINNAKER-USER-ORIGIN";
  private static final String HANDLER_MAPPING = "org.springframework.web.servlet.HandlerMapping.";
  /** Whether a pool thread is working for Deck. Its logging context is empty or belongs to an earlier request. */
  private static final ThreadLocal<Boolean> PROPAGATED_FROM_DECK = new ThreadLocal<>();
  private static final Map<String, String> HEADERS_BY_FIELD =
      Map.of("user", USER, "execution", EXECUTION, "application", APPLICATION);

  private RequestContext() {}

  /** Adds the caller's user, execution ID and application to a request for the bridge. */
  public static void addCaller(Map<String, Object> request) {
    HEADERS_BY_FIELD.forEach((field, header) -> {
      if (MDC.get(header) != null) {
        request.put(field, MDC.get(header));
      }
    });
  }

  /** Returns the headers that identify the caller. */
  public static Map<String, String> headers() {
    Map<String, String> headers = new HashMap<>();
    Stream.of(USER, EXECUTION, APPLICATION, ACCOUNTS).forEach(header -> headers.computeIfAbsent(header, MDC::get));
    return headers;
  }

  /** Returns the execution ID, or null. Only Orca sends one, and its tasks use the form "execution:stage:task". */
  public static String executionId() {
    String id = MDC.get(EXECUTION);
    return id == null || id.isEmpty() ? null : id;
  }

  /** Returns the path pattern of the current request, such as "/task/{id}", or an empty string if it is unknown. */
  public static String route() {
    return Objects.toString(attribute(HANDLER_MAPPING + "bestMatchingPattern"), "");
  }

  /** Returns a variable of the current request's path pattern, or null. */
  public static String pathVariable(String name) {
    Map<?, ?> variables = (Map<?, ?>) attribute(HANDLER_MAPPING + "uriTemplateVariables");
    return variables == null ? null : (String) variables.get(name);
  }

  /** Returns an attribute of the request that this thread serves, or null. */
  public static Object attribute(String name) {
    try {
      RequestAttributes request = RequestContextHolder.getRequestAttributes();
      return request == null ? null : request.getAttribute(name, RequestAttributes.SCOPE_REQUEST);
    } catch (LinkageError e) {
      return null;
    }
  }

  public static void setAttribute(String name, Object value) {
    RequestAttributes request = RequestContextHolder.getRequestAttributes();
    if (request != null) {
      request.setAttribute(name, value, RequestAttributes.SCOPE_REQUEST);
    }
  }

  /** Reports whether Gate has marked the request as Deck's. Scripts and webhook stages have the origin "api". */
  public static boolean isFromDeck() {
    Boolean propagated = PROPAGATED_FROM_DECK.get();
    return propagated == null ? "deck".equals(MDC.get(ORIGIN)) && executionId() == null : propagated;
  }

  /** Returns a task in which {@link #isFromDeck} has its current result, on any thread. */
  public static <T> Callable<T> keepOrigin(Callable<T> task) {
    boolean fromDeck = isFromDeck();
    return () -> {
      Boolean previous = PROPAGATED_FROM_DECK.get();
      PROPAGATED_FROM_DECK.set(fromDeck);
      try {
        return task.call();
      } finally {
        PROPAGATED_FROM_DECK.set(previous);
      }
    };
  }

  /** Reports whether Orca sent the request while it planned a stage, in which case the ID names no task. */
  public static boolean isStagePlanning() {
    String id = executionId();
    return id != null && id.split(":").length == 2;
  }
}
