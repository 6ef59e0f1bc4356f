package handover

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/fairlead/fairlead/bridge/internal/core/accounts/builtin"
	"github.com/fairlead/fairlead/bridge/internal/core/accounts/rejected"
	"github.com/fairlead/fairlead/internal/reasoncode"
	"github.com/fairlead/fairlead/internal/wake"
)

const (
	// scanInterval is how often a bridge looks for waiting agents, in memory.
	scanInterval = time.Second
	// A blocked account is compared again, because nothing announces a change of RBAC. The interval is the time for
	// which the account has been blocked, divided by retryDivisor, within these limits.
	minRetryInterval, maxRetryInterval = 30 * time.Second, 5 * time.Minute
	retryDivisor                       = 5
	// agentTimeout is how long Complete waits for an agent, which can be on another bridge.
	agentTimeout = 15 * time.Second
	// confirmationTimeout is how long Complete waits for Clouddriver.
	confirmationTimeout = time.Minute

	systemActor = "fairlead"
)

// attempt is the last automatic comparison of an account.
type attempt struct {
	// input changes when an agent reconnects, or is rejected for another reason.
	input string
	// inputSince is when the first attempt with this input started.
	inputSince time.Time
	// endedAt is nil while the comparison runs.
	endedAt atomic.Pointer[time.Time]
}

// Run hands over each account whose replacement is allowed, as soon as its waiting agents match.
func (s *Service) Run(ctx context.Context) error {
	var group errgroup.Group
	group.SetLimit(MaxConcurrentComparisons)
	attempts := map[string]*attempt{}
	for range wake.NowAndEvery(ctx, scanInterval) {
		rejections := s.approvedRejections()
		reasons := map[string][]string{}
		for _, r := range rejections {
			reasons[r.Name] = append(reasons[r.Name], r.Reason)
		}
		waiting := s.findWaitingAgents(rejections)
		maps.DeleteFunc(attempts, func(name string, _ *attempt) bool { return len(waiting[name]) == 0 })

		for name, candidates := range waiting {
			if !s.isResponsible(candidates) {
				continue
			}
			next := nextAttempt(attempts[name], describeInput(candidates, reasons[name]), time.Now())
			if next == nil {
				continue
			}
			attempts[name] = next
			group.Go(func() error {
				if _, err := s.switchIfMatching(ctx, name, candidates); err != nil && ctx.Err() == nil {
					s.opts.Log.Warn("failed to hand over an account; retrying", "account", name, "error", err)
				}
				next.endedAt.Store(new(time.Now()))
				return nil
			})
		}
	}
	return group.Wait()
}

// nextAttempt returns the attempt to start now, or nil if none is due. last is nil before the first attempt.
func nextAttempt(last *attempt, input string, now time.Time) *attempt {
	if last == nil {
		return &attempt{input: input, inputSince: now}
	}
	endedAt := last.endedAt.Load()
	if endedAt == nil {
		return nil
	}
	if last.input != input {
		return &attempt{input: input, inputSince: now}
	}

	blockedFor := endedAt.Sub(last.inputSince)
	interval := min(max(blockedFor/retryDivisor, minRetryInterval), maxRetryInterval)
	if now.Sub(*endedAt) < interval {
		return nil
	}
	return &attempt{input: input, inputSince: last.inputSince}
}

// approvedRejections returns all rejections of the accounts that may be handed over, and that this bridge rejects.
func (s *Service) approvedRejections() []rejected.Account {
	rejections := s.opts.Rejections()
	isSelected := map[string]bool{}
	for _, r := range rejections {
		if r.Bridge == s.opts.BridgeName && s.index.IsApproved(r.Name) && !s.opts.Registry.IsReturned(r.Name) {
			isSelected[r.Name] = true
		}
	}
	return slices.DeleteFunc(rejections, func(r rejected.Account) bool { return !isSelected[r.Name] })
}

// isResponsible reports whether this bridge hands over the account for which the candidates wait.
func (s *Service) isResponsible(candidates []Candidate) bool {
	first := slices.MinFunc(candidates, func(a, b Candidate) int {
		return strings.Compare(a.Agent.SessionID, b.Agent.SessionID)
	})
	return first.Agent.BridgeName == s.opts.BridgeName
}

func describeInput(candidates []Candidate, reasons []string) string {
	var sessions []string
	for _, c := range candidates {
		sessions = append(sessions, c.Agent.SessionID)
	}
	return strings.Join(union(sessions, reasons), "\n")
}

// switchIfMatching compares an account and stores the result, which admits the agents if they match.
func (s *Service) switchIfMatching(ctx context.Context, name string, candidates []Candidate) (*Comparison, error) {
	approval, err := s.index.Approval(ctx, name)
	if err != nil {
		return nil, err
	}
	if haveMatched(candidates, approval.Match) {
		return &Comparison{}, nil // Another result could replace the match while a bridge admits the agents.
	}
	c, err := s.Compare(ctx, Request{Name: name, Candidates: candidates})
	if err != nil {
		return nil, err
	}
	if !approval.IsGranted() || s.IsInAgentConfiguration(name) {
		return c, nil // The approval has ended, or an earlier comparison has admitted the agents.
	}

	approval.Handover = c.toHandover(approval.Approved)
	updated, err := s.index.UpdateHandover(ctx, approval)
	if err != nil || !updated || c.IsBlocked() {
		return c, err
	}
	s.opts.Log.Info("handing over a built-in account", "account", name, "agent", c.Agent)
	return c, errors.Join(s.audit(ctx, systemActor, name, "agent="+c.Agent), s.AuditApproved(ctx, systemActor, name, c))
}

func haveMatched(candidates []Candidate, match *builtin.Match) bool {
	if match == nil {
		return false
	}
	return slices.ContainsFunc(candidates, func(c Candidate) bool {
		return slices.Contains(match.Identities, c.Identity)
	})
}

// Complete finishes the handover of a resumed account, and waits until Clouddriver confirms it.
func (s *Service) Complete(ctx context.Context, name string) error {
	if !s.index.IsReported(name) {
		return nil // No built-in account has served the name.
	}
	if s.index.IsApproved(name) {
		if err := s.switchNow(ctx, name); err != nil {
			return err
		}
	}

	ctx, cancel := context.WithTimeout(ctx, confirmationTimeout)
	defer cancel()
	err := s.index.WaitForOwner(ctx, name, builtin.OwnerAgent)
	if err == nil || errors.Is(err, builtin.ErrCannotConfirm) {
		return nil
	}
	return reasoncode.Unverified.Wrap(fmt.Errorf("the move of account %q has not finished, and continues: %w",
		name, err))
}

// switchNow compares the account's waiting agents, if any appear within agentTimeout.
func (s *Service) switchNow(ctx context.Context, name string) error {
	waitCtx, cancel := context.WithTimeout(ctx, agentTimeout)
	defer cancel()
	for range wake.NowAndEvery(waitCtx, scanInterval) {
		if s.opts.Registry.Has(name) {
			return nil
		}
		candidates := s.WaitingAgents()[name]
		if len(candidates) == 0 {
			continue
		}
		c, err := s.switchIfMatching(ctx, name, candidates)
		if err != nil || !c.IsBlocked() {
			return err
		}
		return c.Code().Wrap(errors.New(mismatchMessage(name, c)))
	}
	return reasoncode.Disconnected.Wrap(fmt.Errorf("no agent is connected for account %q; the built-in provider "+
		"keeps serving it until a matching agent connects", name))
}
