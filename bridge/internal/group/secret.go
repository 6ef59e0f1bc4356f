package group

import (
	"google.golang.org/protobuf/proto"

	"github.com/fairlead/fairlead/bridge/internal/redact"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// sharedProblem returns the problem for anyone other than the caller who supplied the manifests. If secret is true, it
// has no text from the cluster. Errors of the bridge, such as a disconnected agent, stay as they are.
func (a *answer) sharedProblem(op *linkv1.Operation, secret bool) string {
	if failures := a.outcome.GetFailures(); secret && a.err == nil && len(failures) > 0 {
		return redact.Failure(failures[0])
	}
	return a.problem(op)
}

// storedOutcome returns a successful outcome as the journal may keep it.
func (p *progress) storedOutcome(outcome *linkv1.Outcome) *linkv1.Outcome {
	if !p.secret {
		return outcome
	}
	stored := proto.CloneOf(outcome)
	stored.Notes = nil
	if len(stored.GetWarnings()) > 0 {
		stored.Warnings = []string{redact.Warning}
	}
	return stored
}
