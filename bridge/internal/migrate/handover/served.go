package handover

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/core/accounts/builtin"
	"github.com/fairlead/fairlead/bridge/internal/core/accounts/inherit"
	"github.com/fairlead/fairlead/bridge/internal/migrate/inspect"
	"github.com/fairlead/fairlead/internal/clusterid"
	"github.com/fairlead/fairlead/internal/glob"
	"github.com/fairlead/fairlead/internal/reasoncode"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// compareServed compares an agent's account with the built-in account that it replaces. It needs no agent, because a
// broken agent is the usual reason to return an account. isDefined is false if there is no such built-in account.
func (s *Service) compareServed(ctx context.Context, declared *linkv1.Account,
	match *builtin.Match) (c *Comparison, isDefined bool) {
	owner := s.opts.BuiltIn
	account, _, err := owner.Describe(ctx, declared.GetName())
	c = &Comparison{}
	if errors.Is(err, builtin.ErrNotDefined) {
		return c, false
	}
	if err != nil {
		c.add(SubjectUnchecked, fmt.Sprintf("cannot read %s: %v", owner, err), retryFix)
	}
	if account != nil {
		c.compareSettings(owner, account, declared)
	}
	if relateServed(account, declared, match) == otherCluster {
		c.addOtherCluster(owner, account, declared, declared.GetDynamic() != 0)
	}
	return c, true
}

// Diagnose compares an agent's account with the built-in account that it replaces. It contacts the built-in account's
// cluster only until the deadline, and only if no handover has compared the two.
func (s *Service) Diagnose(ctx context.Context, declared *linkv1.Account, deadline time.Time) (*Comparison, error) {
	approval, err := s.index.Approval(ctx, declared.GetName())
	if err != nil {
		return nil, err
	}
	c := &Comparison{}
	if !approval.Match.IsVerified() {
		clusterCtx, cancel := context.WithDeadline(ctx, deadline)
		defer cancel()
		c, _ = s.compareServed(clusterCtx, declared, nil)
	}
	if settings, err := s.index.Settings(ctx, declared.GetName()); err == nil {
		if approval.Match != nil {
			settings.DefaultNamespace = approval.Match.DefaultNamespace
		}
		c.compareSettings(s.opts.BuiltIn, settings, declared)
	}
	if declared.GetDefaultNamespace() == "" {
		c.add(SubjectUnchecked, "the agent has not reported its default namespace", retryFix)
	}
	return c.approve(approval.Approved), nil
}

// DiagnoseCopy is Diagnose for a dynamic account that has the built-in account's definition and kubeconfig. Only the
// default namespace can differ, if the kubeconfig has none. Clouddriver need not reach such an account's cluster.
func (s *Service) DiagnoseCopy(ctx context.Context, declared *linkv1.Account, deadline time.Time) *Comparison {
	if declared.GetDefaultNamespace() != "default" {
		return nil
	}
	c, err := s.Diagnose(ctx, declared, deadline)
	if err != nil {
		return NotCompared(err.Error(), retryFix)
	}
	c.Differences = slices.DeleteFunc(c.Differences, func(d Difference) bool {
		return d.Subject != inherit.DefaultNamespace
	})
	for i := range c.Differences {
		c.Differences[i].Fix = "set the namespace in the kubeconfig's context, " +
			"or move the account back and then move it again"
	}
	return c
}

// relateServed compares the clusters of two accounts. The handover may have proved that two different CAs belong to the
// same cluster, which holds while neither has changed.
func relateServed(account, declared *linkv1.Account, match *builtin.Match) clusterRelation {
	if !match.IsVerified() {
		return relateByIDs(account.GetCluster(), declared.GetCluster())
	}
	isUnchanged := clusterid.IsSame(match.BuiltInCluster, account.GetCluster()) &&
		clusterid.IsSame(match.Cluster, declared.GetCluster())
	if isUnchanged {
		return sameCluster
	}
	return relateByIDs(account.GetCluster(), declared.GetCluster())
}

// CheckReturn returns an error with a reason code if pipelines would notice an account's return to the built-in
// provider. Any other error comes from the database.
func (s *Service) CheckReturn(ctx context.Context, actor, name string, approved []string) error {
	_, err := s.index.Settings(ctx, name)
	hasOldPlugin := errors.Is(err, builtin.ErrSettingsUnknown) // It must not block the return of an account.
	return s.checkReturn(ctx, actor, name, approved, !hasOldPlugin)
}

// CheckExplicitReturn is CheckReturn for a return that is not a removal. It compares only accounts that matched at
// their handover. For an earlier replacement, the return is what restores the account's behavior.
func (s *Service) CheckExplicitReturn(ctx context.Context, actor, name string, approved []string) error {
	return s.checkReturn(ctx, actor, name, approved, false)
}

// checkReturn compares an account that did not match at its handover only if comparesUnverified is set.
func (s *Service) checkReturn(ctx context.Context, actor, name string, approved []string,
	comparesUnverified bool) error {
	declared := s.opts.Registry.Declaration(name)
	if declared == nil || s.opts.Registry.IsUnlisted(name) {
		return nil // The return has already started.
	}
	approval, err := s.index.Approval(ctx, name)
	if err != nil {
		return err
	}

	c := &Comparison{}
	if approval.Match.IsVerified() || comparesUnverified {
		var isDefined bool
		if c, isDefined = s.compareServed(ctx, declared, approval.Match); !isDefined {
			return reasoncode.NotRestorable.Wrap(fmt.Errorf(`the agent keeps account %q, because Clouddriver does not `+
				`define it; restore the definition, or run "fairlead account remove" to remove the account`, name))
		}
	}
	if err := s.addFreezes(ctx, c, name); err != nil {
		return err
	}

	// An approval at the handover covers neither what could not be checked then, nor a later freeze.
	stored := slices.DeleteFunc(approval.Approved, func(subject string) bool {
		return subject == SubjectUnchecked || subject == SubjectFreeze
	})
	if c.approve(union(stored, approved)).IsBlocked() {
		return c.Code().Wrap(fmt.Errorf("the agent keeps account %q: %s. Fix that and try again, or add %s",
			name, c.Problem(), c.ApproveFlag()))
	}
	return s.AuditApproved(ctx, actor, name, c)
}

// addFreezes adds the freezes that a return would end, because they do not apply to a built-in account.
func (s *Service) addFreezes(ctx context.Context, c *Comparison, name string) error {
	hasBuiltIn, err := s.index.IsReplacement(ctx, name)
	if err != nil || !hasBuiltIn {
		return err
	}
	freezes, err := s.opts.Store.Freezes(ctx)
	if err != nil {
		return err
	}

	for _, f := range freezes {
		if !glob.Match(f.Pattern, name) {
			continue
		}
		until := time.UnixMilli(f.ExpiresAt).UTC().Format("2006-01-02 15:04 UTC")
		c.add(SubjectFreeze, fmt.Sprintf("the built-in account would accept changes, although %s froze %q until %s (%s)",
			f.Actor, f.Pattern, until, f.Reason), "lift the freeze, or wait until it expires")
	}
	return nil
}

// Return returns an account from an agent's configuration to the built-in provider, and waits for Clouddriver's
// first poll. The agent then waits for another handover. Return can be repeated.
func (s *Service) Return(ctx context.Context, name string) error {
	if err := s.opts.Registry.RollBack(ctx, name); err != nil {
		return err
	}

	// The account may also have been released. Its approval must end first, or the agent would get the account again.
	if err := s.index.Revoke(ctx, name); err != nil {
		return err
	}
	if _, err := s.opts.Registry.ResumeAccount(ctx, name); err != nil {
		return err
	}
	if _, err := s.index.DeleteReservation(ctx, name); err != nil {
		return err
	}
	return s.opts.Registry.AwaitFirstPoll(ctx, name)
}

// InheritedSettings returns the settings that a new agent needs to serve an account as it is served now. It returns nil
// if the agent takes over no built-in account.
func (s *Service) InheritedSettings(ctx context.Context, name string) (map[string]any, error) {
	approval, err := s.index.Approval(ctx, name)
	if err != nil {
		return nil, err
	}
	if s.IsInAgentConfiguration(name) {
		if approval.Match == nil {
			return nil, nil // The account has never inherited anything.
		}
		return inherit.Settings(s.opts.Registry.Declaration(name)), nil
	}
	if isDefined, err := s.index.IsReplaceable(ctx, name); err != nil || !isDefined {
		return nil, err
	}

	account, _, err := s.opts.BuiltIn.Describe(ctx, name)
	if errors.Is(err, inspect.ErrNoPlugin) {
		return nil, errClouddriverDown
	}
	if account.GetDefaultNamespace() != "" {
		return inherit.Settings(account), nil // The settings do not depend on a connection to the cluster.
	}
	if err == nil || slices.Contains(approval.Approved, SubjectUnchecked) {
		return inherit.Settings(account), nil
	}
	return nil, reasoncode.Unverified.Wrap(fmt.Errorf(`cannot read the settings of built-in account %q: %w. Try again, `+
		`or, to join without them, run "fairlead account allow-replacement" with --approve unchecked`, name, err))
}
