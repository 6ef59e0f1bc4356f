package io.fairlead.clouddriver;

/** The complete answer to one kubectl command of an operation on a group. */
final class CommandResult {
  final String output, error;
  final boolean success;
  /** The fields of the protocol's {@code Exit} for a planning read. */
  boolean killed, shared, needsMember;
  /** The bridge did not answer. */
  boolean noResponse;
  /** The bridge did not answer, and a retry does not help. */
  boolean rejected;

  CommandResult(String output, String error, boolean success) {
    this.output = output;
    this.error = error;
    this.success = success;
  }
}
