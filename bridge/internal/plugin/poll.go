package plugin

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/fairlead/fairlead/bridge/internal/operations/call"
	"github.com/fairlead/fairlead/proto/cats"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

const (
	// maxConcurrentPolls leaves most of an agent's operation slots to deploys, even if that agent serves all accounts.
	// Further polls wait.
	maxConcurrentPolls = 64
	// maxConcurrentRetries is a separate limit for accounts whose last poll failed, so that clusters that do not
	// respond cannot delay the others.
	maxConcurrentRetries = 16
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
	slots := s.pollSlots
	if s.pollResults.isFailing(account) {
		slots = s.pollRetrySlots
	}
	select {
	case slots <- struct{}{}:
		defer func() { <-slots }()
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

// listServedKinds runs a list without the kinds that the cluster does not serve. For its own accounts, Clouddriver
// finds these kinds with checkPermissionsOnStartup. Agent accounts cannot use that setting, because Clouddriver would
// then reject a kind until its next restart if the agent was disconnected during the check.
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
// Every supported cluster serves the default kinds, so such a kind is unknown only if discovery failed.
func indexOfUnknownKind(kinds []string, outcome *linkv1.Outcome) int {
	failures := outcome.GetFailures()
	if len(failures) != 1 || failures[0].GetCause() != linkv1.Failure_CAUSE_UNKNOWN_KIND ||
		slices.ContainsFunc(cats.DefaultTypes(), cats.ParseType(failures[0].GetMessage()).Equal) {
		return -1
	}
	return slices.Index(kinds, failures[0].GetMessage())
}

// isOnlyDenied reports whether an operation ran, and failed only because the API server denied access. A gateway
// in front of the API server can also respond with 403, but not with the API server's message.
func isOnlyDenied(outcome *linkv1.Outcome) bool {
	return outcome.GetState() == linkv1.Outcome_STATE_DONE && len(outcome.GetFailures()) > 0 &&
		!slices.ContainsFunc(outcome.GetFailures(), func(f *linkv1.Failure) bool {
			return f.GetCause() != linkv1.Failure_CAUSE_SERVER || f.GetCode() != http.StatusForbidden ||
				!strings.Contains(f.GetMessage(), " is forbidden: ")
		})
}
