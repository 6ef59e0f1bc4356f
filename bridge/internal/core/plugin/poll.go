package plugin

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/fairlead/fairlead/bridge/internal/core/cache/polls"
	"github.com/fairlead/fairlead/bridge/internal/core/operations/call"
	"github.com/fairlead/fairlead/bridge/internal/core/operations/kubectl"
	"github.com/fairlead/fairlead/proto/cats"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

const (
	// maxConcurrentPolls leaves most of an agent's operation slots to deploys, even if that agent serves all accounts.
	// Further polls wait.
	maxConcurrentPolls = 64
	// maxConcurrentFailingPolls is a separate limit for accounts whose last poll failed, so that clusters that do not
	// respond cannot delay the others.
	maxConcurrentFailingPolls = 16
	// maxAdmittedPolls limits the polls that wait or run, because each of them also counts as a command. The other half
	// of the commands is reserved for deploys.
	maxAdmittedPolls = maxConcurrentOperations / 2
	// pollTimeout limits how long a cluster that does not respond can occupy a slot. It is Clouddriver's default
	// timeout for a whole run of a caching agent.
	pollTimeout = 5 * time.Minute
)

// Polling configures polling mode, in which Clouddriver's caching agents list resources through the agents.
type Polling struct {
	// SkipReason returns why an account must not be polled now, or "".
	SkipReason func(account string) string
	Tracker    *polls.Tracker
}

// runPoll runs a list for one of Clouddriver's caching agents.
func (s *Server) runPoll(ctx context.Context, account string, op *linkv1.Operation,
	output io.Writer) (*linkv1.Outcome, error) {
	tracker := s.opts.Polling.Tracker
	if reason := s.opts.Polling.SkipReason(account); reason != "" {
		tracker.Record(polls.Result{Account: account, Outcome: polls.Skipped})
		return nil, fmt.Errorf("account %q was not polled: %s", account, reason)
	}
	op.GetList().Poll = true
	outcome, err := s.listInPollSlot(ctx, account, op, output)
	// A canceled poll says nothing about the account. Clouddriver is shutting down.
	if !errors.Is(ctx.Err(), context.Canceled) {
		tracker.Record(toPollResult(account, op, outcome, err))
	}
	return outcome, err
}

// listInPollSlot waits for a free slot and runs a list.
func (s *Server) listInPollSlot(ctx context.Context, account string, op *linkv1.Operation,
	output io.Writer) (*linkv1.Outcome, error) {
	select {
	case s.pollAdmissions <- struct{}{}:
		defer func() { <-s.pollAdmissions }()
	default:
		return nil, fmt.Errorf("account %q was not polled because %d polls are already waiting or running; add "+
			"Clouddriver replicas or poll less often", account, maxAdmittedPolls)
	}
	slots := s.pollSlots
	if s.opts.Polling.Tracker.IsFailing(account) {
		slots = s.failingPollSlots
	}
	select {
	case slots <- struct{}{}:
		defer func() { <-slots }()
	case <-ctx.Done():
		return nil, fmt.Errorf("no poll slot was free: %w", ctx.Err())
	}
	ctx, cancel := context.WithTimeout(ctx, pollTimeout)
	defer cancel()
	return s.listServedKinds(ctx, account, op, output)
}

func toPollResult(account string, op *linkv1.Operation, outcome *linkv1.Outcome, err error) polls.Result {
	kinds := strings.Join(slices.Sorted(slices.Values(op.GetList().GetKinds())), ",")
	result := polls.Result{Account: account, List: op.GetList().GetNamespace() + "/" + kinds,
		IsCRDList: kinds == "customResourceDefinition", Outcome: polls.Succeeded}
	if _, stderr, code := kubectl.Render(op, outcome, err); code != 0 {
		result.Outcome, result.Reason = polls.Failed, joinDistinctLines(stderr)
	}
	if err == nil && isOnlyDenied(outcome) {
		result.Outcome = polls.Denied
	}
	if slices.ContainsFunc(outcome.GetFailures(), (*linkv1.Failure).GetDiscoveryFailed) {
		result.Reason = "API discovery failed (see \"kubectl get apiservices\"): " + result.Reason
	}
	return result
}

// joinDistinctLines returns text on one line, without repeated lines. A failed list has a line for each kind.
func joinDistinctLines(text string) string {
	var distinct []string
	seen := map[string]bool{"": true}
	for line := range strings.Lines(text) {
		if line = strings.Join(strings.Fields(line), " "); !seen[line] {
			seen[line] = true
			distinct = append(distinct, line)
		}
	}
	return strings.Join(distinct, " ")
}

// listServedKinds runs a list without the kinds that the cluster does not serve. For its own accounts, Clouddriver
// finds these kinds with checkPermissionsOnStartup. Agent accounts cannot use that setting, because Clouddriver would
// then reject a kind until its next restart if the agent was disconnected during the check.
func (s *Server) listServedKinds(ctx context.Context, account string, op *linkv1.Operation,
	output io.Writer) (*linkv1.Outcome, error) {
	for {
		outcome, err := s.opts.Runner.Run(ctx, account, op, call.Options{IsRepeatedRead: true}, output)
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
// Every supported cluster serves the default kinds.
func indexOfUnknownKind(kinds []string, outcome *linkv1.Outcome) int {
	failures := outcome.GetFailures()
	if len(failures) != 1 || failures[0].GetCause() != linkv1.Failure_CAUSE_UNKNOWN_KIND ||
		failures[0].GetDiscoveryFailed() ||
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
