package plugin

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/fairlead/fairlead/bridge/internal/operations/call"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

const (
	// maxConcurrentPolls keeps most operation slots free for deploys. Further polls wait.
	maxConcurrentPolls = 256
	// pollTimeout limits how long a cluster that does not respond can occupy a slot. It is Clouddriver's default
	// timeout for a whole run of a caching agent.
	pollTimeout = 5 * time.Minute
)

// Polling configures polling mode, in which Clouddriver's caching agents list resources through the agents.
type Polling struct {
	// SkipReason returns why an account must not be polled now, or "".
	SkipReason func(account string) string
}

// runPoll runs a list for one of Clouddriver's caching agents.
func (s *Server) runPoll(ctx context.Context, account string, op *linkv1.Operation,
	output io.Writer) (*linkv1.Outcome, error) {
	if reason := s.opts.Polling.SkipReason(account); reason != "" {
		s.pollResults.recordSkipped(account)
		return nil, fmt.Errorf("account %q was not polled: %s", account, reason)
	}
	select {
	case s.pollSlots <- struct{}{}:
		defer func() { <-s.pollSlots }()
	case <-ctx.Done():
		s.pollResults.record(account, op, nil, fmt.Errorf("no poll slot was free: %w", ctx.Err()))
		return nil, ctx.Err()
	}
	ctx, cancel := context.WithTimeout(call.WithRepeatedRead(ctx), pollTimeout)
	defer cancel()
	outcome, err := s.listServedKinds(ctx, account, op, output)
	s.pollResults.record(account, op, outcome, err)
	return outcome, err
}

// listServedKinds runs a list without the kinds that the cluster does not serve. For its own accounts, Clouddriver finds
// these kinds with checkPermissionsOnStartup. Agent accounts cannot use that setting, because Clouddriver would then
// reject a kind until its next restart if the agent was disconnected during the check.
func (s *Server) listServedKinds(ctx context.Context, account string, op *linkv1.Operation,
	output io.Writer) (*linkv1.Outcome, error) {
	for {
		outcome, err := s.opts.Runner.Run(ctx, account, op, false, output)
		i := indexOfUnknownKind(op.GetList().GetKinds(), outcome)
		if err != nil || i < 0 {
			return outcome, err
		}
		// The agent resolves all kinds before it writes any output, so the list can start over.
		op = proto.CloneOf(op)
		if op.GetList().Kinds = slices.Delete(op.GetList().GetKinds(), i, i+1); len(op.GetList().GetKinds()) == 0 {
			return &linkv1.Outcome{State: linkv1.Outcome_STATE_DONE}, nil
		}
	}
}

// indexOfUnknownKind returns the index of the kind that failed a list because the cluster does not serve it, or -1.
func indexOfUnknownKind(kinds []string, outcome *linkv1.Outcome) int {
	failures := outcome.GetFailures()
	if len(failures) != 1 || failures[0].GetCause() != linkv1.Failure_CAUSE_UNKNOWN_KIND {
		return -1
	}
	return slices.Index(kinds, failures[0].GetMessage())
}

// isOnlyDenied reports whether an operation ran, and failed only because the API server denied access.
func isOnlyDenied(outcome *linkv1.Outcome) bool {
	return outcome.GetState() == linkv1.Outcome_STATE_DONE && len(outcome.GetFailures()) > 0 &&
		!slices.ContainsFunc(outcome.GetFailures(), func(f *linkv1.Failure) bool {
			return f.GetCause() != linkv1.Failure_CAUSE_SERVER || f.GetCode() != http.StatusForbidden
		})
}
