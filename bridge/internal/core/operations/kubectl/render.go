package kubectl

import (
	"cmp"
	"errors"
	"fmt"
	"regexp"
	"strings"

	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// Render formats the result of an operation as kubectl would. stdout contains only status lines, because resources have
// already been streamed to standard output. op may be nil if Parse rejected the command line. Exactly one of outcome
// and err should be set; err takes precedence.
func Render(op *linkv1.Operation, outcome *linkv1.Outcome, err error) (stdout, stderr string, exit int) {
	out, diagnostics := &strings.Builder{}, &strings.Builder{}
	if hasRecordFlag(op) {
		diagnostics.WriteString("Flag --record has been deprecated, --record will be removed in the future\n")
	}
	if err == nil && outcome == nil {
		err = errors.New("the operation returned no outcome")
	}
	if err != nil {
		return "", escapeNUL(diagnostics.String() + errorLine(err.Error())), 1
	}
	for _, w := range outcome.GetWarnings() {
		fmt.Fprintf(diagnostics, "Warning: %s\n", w)
	}
	for _, n := range outcome.GetNotes() {
		diagnostics.WriteString(withNewline(n))
	}
	for _, e := range outcome.GetEffects() {
		writeStatusLine(out, e)
	}
	if problem := unfinishedMessage(op, outcome); problem != "" {
		diagnostics.WriteString(errorLine(problem))
		exit = 1
	}
	if text := formatFailures(outcome.GetFailures()); text != "" {
		diagnostics.WriteString(text)
		exit = 1
	}
	if fix := RBACFix(outcome); fix != "" && isMutation(op) {
		diagnostics.WriteString("Fix: " + fix + "\n")
	}
	if exit == 0 && op.GetDelete().GetLabelSelector() != "" && len(outcome.GetEffects()) == 0 {
		out.WriteString("No resources found\n")
	}
	return out.String(), escapeNUL(diagnostics.String()), exit
}

// escapeNUL makes text safe for Clouddriver's task log. PostgreSQL rejects a NUL, and the task then loses its reason.
func escapeNUL(text string) string { return strings.ReplaceAll(text, "\x00", `\x00`) }

// ErrorMessage returns only the error text that Render would print, or "" if the operation succeeded.
func ErrorMessage(op *linkv1.Operation, outcome *linkv1.Outcome, err error) string {
	if err != nil {
		return err.Error()
	}
	text := unfinishedMessage(op, outcome) + formatFailures(outcome.GetFailures())
	return strings.TrimPrefix(strings.TrimSpace(text), "error: ")
}

// IsRetryable reports whether an interrupted command is safe to run again. An interrupted read is always retryable. A
// mutation is retryable only if it did not start. notStarted is true if the command's error guarantees that the command
// did not start. Clouddriver receives the result of IsRetryable as JobResult.killed.
func IsRetryable(mutation bool, outcome *linkv1.Outcome, notStarted bool) bool {
	if outcome == nil {
		return notStarted
	}
	switch outcome.GetState() {
	case linkv1.Outcome_STATE_NOT_STARTED:
		return true
	case linkv1.Outcome_STATE_CANCELLED, linkv1.Outcome_STATE_RESULT_LOST, linkv1.Outcome_STATE_UNKNOWN,
		linkv1.Outcome_STATE_UNSPECIFIED:
		return !mutation
	default:
		return false
	}
}

// isMutation reports whether an operation may change a cluster. Unknown operations count as mutations.
func isMutation(op *linkv1.Operation) bool {
	switch op.GetOperation().(type) {
	case *linkv1.Operation_Get, *linkv1.Operation_List, *linkv1.Operation_Logs, *linkv1.Operation_RolloutHistory,
		*linkv1.Operation_Top, *linkv1.Operation_Rehearsal, nil:
		return false
	default:
		return true
	}
}

// hasRecordFlag reports whether the command line included --record.
func hasRecordFlag(op *linkv1.Operation) bool {
	for _, cause := range []string{
		op.GetApply().GetChangeCause(), op.GetCreate().GetChangeCause(), op.GetReplace().GetChangeCause(),
		op.GetScale().GetChangeCause(), op.GetPatch().GetChangeCause(),
	} {
		if cause != "" {
			return true
		}
	}
	return false
}

// unfinishedMessage returns the error text for an operation that did not run to completion, or "" if it did.
func unfinishedMessage(op *linkv1.Operation, outcome *linkv1.Outcome) string {
	reason := cmp.Or(outcome.GetReason(), "no reason reported")
	advice := ""
	if isMutation(op) {
		advice = "; the cluster may have been changed, so check the resource before you retry"
	}
	switch outcome.GetState() {
	case linkv1.Outcome_STATE_DONE:
		return ""
	case linkv1.Outcome_STATE_NOT_STARTED:
		return "this command was not started: " + reason
	case linkv1.Outcome_STATE_RESULT_LOST:
		if isMutation(op) {
			advice = "; the operation did run, so check the resource before you retry"
		}
		return "the operation's result was lost: " + reason + advice
	case linkv1.Outcome_STATE_CANCELLED:
		return "the operation was canceled before it finished: " + reason + advice
	case linkv1.Outcome_STATE_UNKNOWN:
		return "outcome unknown: " + reason + advice
	default:
		return fmt.Sprintf("the operation ended in a state that this bridge does not recognize (%d): %s%s",
			outcome.GetState(), reason, advice)
	}
}

func writeStatusLine(out *strings.Builder, e *linkv1.Effect) {
	fmt.Fprintf(out, "%s %q %s", e.GetResource(), e.GetName(), e.GetVerb())
	if e.GetNamespace() != "" {
		fmt.Fprintf(out, " from %s namespace", e.GetNamespace())
	}
	out.WriteString("\n")
}

// formatFailures formats a single failure with kubectl's "error: " prefix. Several failures are printed one per line
// without the prefix, like kubectl's aggregate errors.
func formatFailures(all []*linkv1.Failure) string {
	switch len(all) {
	case 0:
		return ""
	case 1:
		text, standard := formatFailure(all[0], true)
		if standard {
			return withNewline(text)
		}
		return errorLine(text)
	}
	lines := &strings.Builder{}
	for _, f := range all {
		text, _ := formatFailure(f, false)
		lines.WriteString(withNewline(text))
	}
	return lines.String()
}

// formatFailure formats one failure. isOnly is true if there are no other failures. complete is true if the text needs
// no "error: " prefix.
func formatFailure(f *linkv1.Failure, isOnly bool) (text string, complete bool) {
	message := prefixMessage(f.GetContext(), f.GetMessage())
	switch f.GetCause() {
	case linkv1.Failure_CAUSE_SERVER:
		return serverFailureMessage(f, message, isOnly), true
	case linkv1.Failure_CAUSE_UNKNOWN_KIND:
		return unknownKindMessage(f.GetMessage()), false
	case linkv1.Failure_CAUSE_UNREACHABLE:
		return unreachableMessage(f.GetMessage()), true
	default:
		message = cmp.Or(message, "unknown failure")
		return message, false
	}
}

// unknownKindMessage returns kubectl's error for an unknown kind. Like kubectl, it splits a token such as
// "CronTab.stable.example.com" into a kind and an API group.
func unknownKindMessage(token string) string {
	resource, group, grouped := strings.Cut(token, ".")
	if grouped {
		return fmt.Sprintf("the server doesn't have a resource type %q in group %q", resource, group)
	}
	return fmt.Sprintf("the server doesn't have a resource type %q", resource)
}

func prefixMessage(context, message string) string {
	switch {
	case context == "":
		return message
	case strings.HasSuffix(context, ":"):
		return context + " " + message
	default:
		return context + ": " + message
	}
}

func serverFailureMessage(f *linkv1.Failure, message string, isOnly bool) string {
	switch {
	case f.GetReason() == "Unauthorized":
		return fmt.Sprintf("error: You must be logged in to the server (%s)", message)
	case f.GetReason() == "Invalid" && isOnly:
		return f.GetMessage() // The agent has already formatted the details as kubectl does.
	case f.GetReason() != "":
		return fmt.Sprintf("Error from server (%s): %s", f.GetReason(), message)
	default:
		return "Error from server: " + message
	}
}

var dialAddressPattern = regexp.MustCompile(`dial tcp (\S+): `)

func unreachableMessage(message string) string {
	if strings.Contains(message, "connection refused") {
		if m := dialAddressPattern.FindStringSubmatch(message); m != nil {
			return fmt.Sprintf("The connection to the server %s was refused - did you specify the right host or port?",
				m[1])
		}
	}
	return "Unable to connect to the server: " + message
}

// errorLine adds kubectl's "error: " prefix to text, unless text already has it.
func errorLine(text string) string {
	if !strings.HasPrefix(text, "error: ") {
		text = "error: " + text
	}
	return withNewline(text)
}

func withNewline(text string) string {
	if strings.HasSuffix(text, "\n") {
		return text
	}
	return text + "\n"
}
