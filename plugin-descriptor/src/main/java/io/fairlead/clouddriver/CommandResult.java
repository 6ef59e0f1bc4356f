package io.fairlead.clouddriver;

/** The complete result of one kubectl command in a group operation. */
final class CommandResult {
  final String output, error;
  final boolean success;
  /** The fields of the protocol's {@code Exit} for a planning read. */
  boolean killed, shared, needsMember;
  /** The bridge did not respond. */
  boolean noResponse;
  /** The bridge rejected the request, so a retry does not help. */
  boolean rejected;

  CommandResult(String output, String error, boolean success) {
    this.output = output;
    this.error = error;
    this.success = success;
  }
}
