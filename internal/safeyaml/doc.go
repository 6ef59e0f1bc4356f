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
//
// # Steps
//
// A limit on the size of input does not bound its memory. With YAML aliases, a manifest of 259 kB expands to 1 GB. The
// linter therefore forbids other readers, and this one has three steps:
//   - It scans the text for separators, comments and %TAG directives, because a parser cannot stop at a limit.
//     Separators in strings count too, so one YAML document with several megabytes of embedded JSON can exceed the
//     limit.
//   - It parses the text, and follows the aliases without copying, to count the values and bytes of all documents. The
//     libraries limit only the number of aliased nodes in one document.
//   - It decodes the text with the usual library.
//
// A stream keeps its decoder until its last document. Callers keep the decoded documents, and with a turn for each
// document, all waiting streams would grow at the same time. A caller only computes while it has a decoder, and the
// linter flags each new callback for review.
//
// The bridge forwards the original text, so digests and kubectl's errors do not change. Agents and the CLI measure it
// too, because their bridge may be older. JSON, which Clouddriver sends, is measured without a YAML parser.
//
// kubectl's parser exposes no tree, so the reader measures with a later version of that parser. If that version cannot
// read a document that has aliases, the size is unknown, and the input is rejected. A fuzz test compares the two:
//
//	go test ./internal/safeyaml -run '^$' -fuzz FuzzReader -fuzztime 30s
//
// # Other input that expands
//
// Package limits has the values for YAML and JSON. Other input has these bounds:
//   - The CLI's kubeconfigs and the files for kustomize are measured before the library decodes them. kustomize reads
//     resources at HTTP URLs itself, without limits.
//   - A dynamic account's kubeconfig may expand to twice its size plus 16 KiB.
//   - Package redact limits the search for Secret and manifest values, and omits the messages beyond its limits.
//   - The bridge's package protolimit counts the elements of protobuf messages before they are decoded.
//   - The size limits of gzip and zstd messages apply after decompression.
//   - The bridge's packages kube, diff and substitution limit the manifests of a list, the copy operations of a JSON
//     patch, and the substituted values.
package safeyaml
