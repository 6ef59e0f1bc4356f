package io.fairlead.clouddriver.core.commands;

/** The complete result of one kubectl command. */
public final class CommandResult {
  public final String output, error;
  public final boolean success;
  /** The fields of the protocol's {@code Exit} for a planning read. */
  public boolean killed, shared, needsMember;
  /** The bridge did not respond. */
  public boolean noResponse;
  /** The bridge rejected the request, so a retry does not help. */
  public boolean rejected;

  public CommandResult(String output, String error, boolean success) {
    this.output = output;
    this.error = error;
    this.success = success;
  }
}
