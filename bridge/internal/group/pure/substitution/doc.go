// Package substitution replaces the placeholders in a plan with the values of one member. It does no I/O.
//
// The placeholders are ((fairlead.account)), ((fairlead.labels.KEY)) and ((fairlead.values.NAME)). A string that is
// exactly one placeholder takes the value's type, unless the placeholder ends in "|string". "((!fairlead" is the escape
// sequence for "((fairlead".
//
// Parse finds the placeholders (syntax.go, document.go), and Template.Render replaces them with the results of a Lookup
// (lookup.go). A Snapshot keeps the values of a running rollout, and Definitions keeps them for automatic syncs.
// version.go lets Clouddriver recognize an unchanged versioned object.
//
// These invariants hold:
//   - Only string values of a decoded document change, so a value never changes the structure of a manifest.
//   - The identity of an object never changes, so all plans of a template have the same steps on the same objects.
//   - There is one pass. The text of a value or a label is never searched for placeholders.
//   - Text that starts like a placeholder is either replaced or an error.
//   - A Secret never gets a value that a member could obtain by declaring a label.
//   - An error never quotes a value, a label's text, or a document that may contain a Secret.
package substitution
