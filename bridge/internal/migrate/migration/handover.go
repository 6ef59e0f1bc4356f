package migration

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/fairlead/fairlead/bridge/internal/core/accounts/dynamic"
	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/bridge/internal/migrate/definitions"
	"github.com/fairlead/fairlead/bridge/internal/migrate/handover"
	"github.com/fairlead/fairlead/internal/reasoncode"
	"github.com/fairlead/fairlead/internal/wake"
)

const (
	// admissionTimeout is how long a wave waits for a matching agent to replace a dynamic account.
	admissionTimeout      = 30 * time.Second
	admissionPollInterval = 200 * time.Millisecond
)

// Compare compares the ready accounts of a plan with their agents, and blocks the steps of those that differ. It stops
// when Scope.MaxAccounts have passed.
func (s *Service) Compare(ctx context.Context, user User, scope Scope, steps []Step) error {
	var pending []*Step
	for i, step := range steps {
		if step.Status == Ready || step.intent == intentCompareOnly {
			pending = append(pending, &steps[i])
		}
	}
	needed := len(pending)
	if scope.MaxAccounts > 0 {
		needed = scope.MaxAccounts
	}

	for needed > 0 && len(pending) > 0 {
		batch := pending[:min(needed, len(pending))]
		pending = pending[len(batch):]
		if err := s.compareSteps(ctx, user, scope, batch); err != nil {
			return err
		}
		for _, step := range batch {
			if step.Status == Ready {
				needed--
			}
		}
	}
	return ctx.Err()
}

func (s *Service) compareSteps(ctx context.Context, user User, scope Scope, steps []*Step) error {
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(handover.MaxConcurrentComparisons)
	for _, step := range steps {
		group.Go(func() (err error) {
			*step, err = s.compareStep(ctx, user, scope, *step)
			return err
		})
	}
	return group.Wait()
}

func (s *Service) compareStep(ctx context.Context, user User, scope Scope, step Step) (Step, error) {
	// A comparison uses the account's credentials, and shows the names of its resources.
	if !user.CanChange(step.Name) {
		return step.markBlocked(reasoncode.PermissionDenied, "the comparison "+permissionDeniedReason,
			"ask an operator"), nil
	}
	c, err := s.compareOwners(ctx, scope, &step)
	if err != nil {
		return step, err
	}

	step.Comparison = c
	if scope.FromClouddriver && step.intent != intentReplace {
		c.Warnings = append(c.Warnings, "no agent is waiting for the account, so it moves with its kubeconfig")
	}
	if c.IsBlocked() && step.intent == intentCompareOnly {
		c.Warnings = append(c.Warnings, "the plugin switch moves this account even while it is blocked")
	}
	if c.IsBlocked() {
		return step.markBlocked(c.Code(), c.Problem(), "remove the differences, or add "+c.ApproveFlag()), nil
	}
	if rejection := commonRejection(step.candidates); rejection != "" {
		step.Comparison = nil // A client shows a comparison instead of the step's problem.
		return step.markBlocked(reasoncode.DeclarationRejected, "the bridge rejects the agent: "+rejection,
			"resolve that, and try again"), nil
	}
	return step, nil
}

// commonRejection returns a reason if no candidate is waiting, so that a handover could admit none.
func commonRejection(candidates []handover.Candidate) string {
	isWaiting := func(c handover.Candidate) bool { return c.Rejection == "" }
	if len(candidates) == 0 || slices.ContainsFunc(candidates, isWaiting) {
		return ""
	}
	return candidates[0].Rejection
}

// compareOwners also adds the inherited default namespace to the step's definition.
func (s *Service) compareOwners(ctx context.Context, scope Scope, step *Step) (*handover.Comparison, error) {
	if step.intent == intentStartCaching {
		return &handover.Comparison{Warnings: []string{"a prepared account is not compared again"}}, nil
	}
	if step.intent == intentStoreInactive && step.hasSameKubeconfig {
		return &handover.Comparison{Warnings: []string{"the account stays inactive, so no agent has checked it"}}, nil
	}

	request := handover.Request{Name: step.Name, Candidates: step.candidates, Approved: scope.Approved}
	if step.intent != intentReplace && step.intent != intentCompareOnly {
		request.Definition = &step.definition
	}
	if scope.FromClouddriver {
		return s.opts.Handover.Compare(ctx, request)
	}

	cache := definitions.NewCache()
	if err := s.opts.Store.EachArmoryResource(ctx, step.Name, cache.Add); err != nil {
		return nil, err
	}
	owner := newArmoryOwner(*step, cache)
	request.From = owner
	request.Records = &owner.records
	return s.opts.Handover.Compare(ctx, request)
}

// replaceAccount hands an account over to its waiting agents. An adopted account stays in its wave.
func (s *Service) replaceAccount(ctx context.Context, user User, id uint64, step Step) (Result, error) {
	if !user.IsOperator {
		return failedResult(step.Name, reasoncode.PermissionDenied,
			"replacing an account with an agent's own credentials requires the operator role"), nil
	}
	record, err := s.opts.Store.AddWaveAccount(ctx,
		store.WaveAccount{WaveID: id, Account: step.Name, PlannedAction: intentReplace})
	if err != nil {
		return Result{}, err
	}
	record.PlannedAction = intentReplace
	record.Revision = max(record.Revision, 1) // Zero would mean that the wave has not reached the account.
	record.StatusMessage = ""
	if err := s.opts.Store.PutWaveAccount(ctx, record); err != nil {
		return Result{}, err
	}

	if err := s.opts.Handover.Switch(ctx, user.Name, step.Name, step.Comparison); err != nil {
		return Result{}, err
	}
	if err := s.deleteReplacedCopy(ctx, user, step.Name); err != nil {
		return failedResult(step.Name, reasoncode.Failed, err.Error()), ctx.Err()
	}
	return Result{Name: step.Name, Succeeded: true}, nil
}

// deleteReplacedCopy deletes the dynamic account of an earlier adoption, once the account's own agent serves it.
func (s *Service) deleteReplacedCopy(ctx context.Context, user User, name string) error {
	if _, exists := s.opts.DynamicAccounts.Get(name); !exists {
		return nil
	}
	waitCtx, cancel := context.WithTimeout(ctx, admissionTimeout)
	defer cancel()
	for range wake.NowAndEvery(waitCtx, admissionPollInterval) {
		if !s.opts.Handover.IsInAgentConfiguration(name) {
			continue
		}
		if err := s.opts.RestoreKubeconfig(ctx, user.Name, name); err != nil {
			return err
		}
		_, err := s.opts.DynamicAccounts.Transition(ctx, dynamic.ChangeRequest{Actor: user.Name}, name,
			dynamic.Delete, "")
		if errors.Is(err, dynamic.ErrNotFound) {
			return nil
		}
		return err
	}
	return fmt.Errorf("the agent did not replace the dynamic account within %s", admissionTimeout)
}

// replacementState returns the state of an account that a wave has handed to a waiting agent, in the terms of dynamic
// accounts. It returns "" if the account was removed.
func (s *Service) replacementState(name string) dynamic.State {
	switch {
	case s.opts.Registry.IsReturned(name):
		return dynamic.Inactive
	case s.opts.Handover.IsInAgentConfiguration(name):
		return dynamic.Active
	case s.opts.Registry.BuiltIn().IsApproved(name):
		return dynamic.Activating
	}
	return ""
}
