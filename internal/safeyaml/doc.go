// Package safeyaml is the only YAML reader of the bridge, the agent and the CLI. It measures input before a library
// decodes it, so the memory that decoding needs is bounded, and accepted input means what it means to that library.
//
// Parse and Unmarshal read settings as YAML 1.2, with line numbers. The other functions read YAML 1.1 and JSON, as
// kubectl does.
//
// Invariants:
//   - All documents of an input share its limits.
//   - Input is rejected as a whole, before any of it is decoded.
//   - A process decodes one large input at a time, and a few of medium size. Every wait ends with ErrBusy.
//   - A rejection never quotes the input. A library's syntax error can. Callers add the name of the input.
package safeyaml
