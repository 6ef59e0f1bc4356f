package group

import (
	"context"
	"errors"
	"io"
	"slices"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/operations"
	"github.com/fairlead/fairlead/internal/backoff"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
	"github.com/fairlead/fairlead/proto/link"
)

// This file has what members do of a change, and what becomes of those that were doing it when their bridge went away.

const (
	// remembered is how long agents surely know the ids of changes (link.LedgerConfig.Retain).
	remembered = 9 * time.Minute
	// returnPause is between two looks at who serves an account.
	returnPause = 250 * time.Millisecond
)

// errUnknown is a part of which nobody can say how it ended, and that must not be done twice.
var errUnknown = errors.New("its agent started anew while the change was under way, and nobody knows whether it has it: " +
	"look at the object")

// apply is what each member does of a wave. again: another process had begun the wave.
func (p *progress) apply(op *linkv1.Operation, again bool) part {
	instead, check := creation(op), p.g.newScopeCheck(op)
	do := func(ctx context.Context, member, attempt string, output io.Writer) (*linkv1.Outcome, error) {
		// The member's restrictions may have changed since the dry run, which a resumed rollout does not repeat.
		if err := check.validate(ctx, member); err != nil {
			return nil, err
		}
		run := func(op *linkv1.Operation, attempt string) (*linkv1.Outcome, error) {
			return p.g.Runner.Run(operations.WithID(ctx, p.id(member, attempt)), member, op, true, output)
		}
		outcome, err := run(op, attempt)
		if instead == nil || !failedFor(outcome, "NotFound") {
			return outcome, err
		}
		return run(instead, attempt+"create")
	}
	return func(ctx context.Context, member string, output io.Writer) (outcome *linkv1.Outcome, err error) {
		problem, ended := p.before[member]
		switch {
		case ended && problem != "":
			return nil, errors.New(problem)
		case ended:
			return &linkv1.Outcome{State: linkv1.Outcome_STATE_DONE}, nil
		case again:
			outcome, err = p.again(ctx, op, member, output, do)
		default:
			outcome, err = do(ctx, member, "", output)
		}
		a := answer{member: member, outcome: outcome, err: err}
		if k, is := output.(*kept); is {
			a.output = k.text.Bytes()
		}
		p.part(ctx, &a, a.sharedProblem(op, p.secret))
		return outcome, err
	}
}

// again finds out what became of a member's part, and has it done if it was not.
//
// The agent's process that was asked before answers for the id, and does nothing twice. Another process knows nothing:
// it is asked only for what may be done twice, because the second time changes nothing.
func (p *progress) again(ctx context.Context, op *linkv1.Operation, member string, output io.Writer,
	do func(context.Context, string, string, io.Writer) (*linkv1.Outcome, error)) (*linkv1.Outcome, error) {
	if p.row.Age < remembered && p.back(ctx, member) {
		outcome, err := do(ctx, member, "", output)
		for errors.Is(err, link.ErrDuplicate) && backoff.Sleep(ctx, returnPause) == nil {
			outcome, err = do(ctx, member, "", output) // this very bridge still ends the former call
		}
		switch outcome.GetState() {
		case linkv1.Outcome_STATE_RESULT_LOST, linkv1.Outcome_STATE_CANCELLED, linkv1.Outcome_STATE_UNKNOWN:
		default:
			return outcome, err
		}
	}
	if !repeatable(op) {
		return nil, errUnknown
	}
	return do(ctx, member, p.row.Owner, output)
}

// back waits until the one process serves a member that did when its wave began; false: it does not come.
func (p *progress) back(ctx context.Context, member string) bool {
	before := p.plan.Processes[member]
	if len(before) != 1 { // which of them was asked is not known
		return false
	}
	for deadline := time.Now().Add(p.g.returns); ; {
		if slices.Equal(p.g.Processes(member), before) {
			return true
		}
		if time.Now().After(deadline) || backoff.Sleep(ctx, returnPause) != nil {
			return false
		}
	}
}

// repeatable tells whether an operation leaves the same behind if it is done twice.
func repeatable(op *linkv1.Operation) bool {
	switch o := op.GetOperation().(type) {
	case *linkv1.Operation_Apply, *linkv1.Operation_Replace, *linkv1.Operation_Scale, *linkv1.Operation_RolloutPause,
		*linkv1.Operation_RolloutResume:
		return true
	case *linkv1.Operation_Delete:
		return o.Delete.GetIgnoreNotFound() || o.Delete.GetName() == ""
	case *linkv1.Operation_Patch:
		return o.Patch.GetType() != "json"
	}
	return false
}

// repeat answers for a change that had ended when its caller asked again.
func (p *progress) repeat(ctx context.Context, output io.Writer) *linkv1.Outcome {
	defer p.close(ctx, "", "")
	if p.first == nil || p.plan.Said != "" {
		return told(p.plan.Said)
	}
	_, _ = output.Write(p.first.output)
	p.first.outcome.Warnings = append(p.first.outcome.Warnings, p.plan.Warnings...)
	return p.first.outcome
}
