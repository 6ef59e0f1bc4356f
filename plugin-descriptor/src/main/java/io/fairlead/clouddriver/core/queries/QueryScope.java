package io.fairlead.clouddriver.core.queries;

/** Guards the SQL queries that Clouddriver's own code runs on this thread. {@link QueryListener} applies the scope. */
public final class QueryScope {
  private static final ThreadLocal<QueryScope> CURRENT = new ThreadLocal<>();

  final boolean hasDeadline;
  /** The failure of the last query, or null. A successful retry clears the failure. */
  public RuntimeException failure;

  private QueryScope(boolean hasDeadline) {
    this.hasDeadline = hasDeadline;
  }

  public interface Read<T, E extends Throwable> {
    T run() throws E;
  }

  /** Clouddriver's SQL cache has returned an empty result in place of an error. */
  public static final class FailedReadException extends RuntimeException {
    public FailedReadException(Throwable cause) {
      super("cannot read from Clouddriver's database; see Clouddriver's log for the cause", cause);
    }
  }

  /** Returns the scope of this thread, or null. */
  public static QueryScope current() {
    return CURRENT.get();
  }

  /** Returns the result of a read. Throws if the read's last query has failed, unless its table does not exist. */
  public static <T, E extends Throwable> T checked(Read<T, E> read) throws E {
    QueryScope outer = CURRENT.get();
    boolean inheritsDeadline = outer != null && outer.hasDeadline;
    return new QueryScope(inheritsDeadline).run(read);
  }

  /** Like {@link #checked}, but also gives each query a network timeout. */
  public static <T, E extends Throwable> T withDeadline(Read<T, E> read) throws E {
    return new QueryScope(true).run(read);
  }

  private <T, E extends Throwable> T run(Read<T, E> read) throws E {
    QueryScope outer = CURRENT.get();
    CURRENT.set(this);
    try {
      T result = read.run();
      if (failure != null) {
        throw new FailedReadException(failure);
      }
      return result;
    } finally {
      CURRENT.set(outer);
    }
  }
}
