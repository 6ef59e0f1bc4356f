package handover

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/core/accounts"
	"github.com/fairlead/fairlead/bridge/internal/core/accounts/builtin"
	"github.com/fairlead/fairlead/bridge/internal/core/accounts/dynamic"
	"github.com/fairlead/fairlead/bridge/internal/core/accounts/rejected"
	"github.com/fairlead/fairlead/bridge/internal/core/session/directory"
	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/bridge/internal/migrate/inspect"
	"github.com/fairlead/fairlead/internal/reasoncode"
	"github.com/fairlead/fairlead/internal/shell"
	"github.com/fairlead/fairlead/internal/truncate"
)

const (
	// MaxConcurrentComparisons limits the comparisons of one caller. Each runs kubectl in Clouddriver's container.
	MaxConcurrentComparisons = 4
	// comparisonTimeout limits the comparison of one account.
	comparisonTimeout = 10 * time.Minute
)

// errClouddriverDown means that no plugin is connected. This is not a difference, so an
// approval cannot turn a restart of Clouddriver into an unchecked move.
var errClouddriverDown = reasoncode.Unverified.Wrap(
	errors.New("cannot read the built-in account, because no Clouddriver is connected; retry when it is running"))

// Options configures a Service.
type Options struct {
	Store      *store.Store
	Registry   *accounts.Registry
	BuiltIn    Owner
	Check      CheckFunc
	BridgeName string
	Directory  *directory.Directory
	// Rejections returns the rejected accounts of all bridges in a new slice.
	Rejections func() []rejected.Account
	Log        *slog.Logger
}

// Service compares accounts and hands them over. Its state is in the database, so any bridge can continue a handover.
type Service struct {
	opts  Options
	index *builtin.Index
}

// New returns a Service. Run hands over the accounts whose replacement an operator has allowed.
func New(opts Options) *Service { return &Service{opts: opts, index: opts.Registry.BuiltIn()} }

// Request describes a move to an agent.
type Request struct {
	Name string
	// From is the current owner. Nil stands for the built-in account.
	From Owner
	// Records is set if From answers from stored data.
	Records *Records
	// Candidates are the agents that have the account in their configuration.
	Candidates []Candidate
	// Definition is the dynamic account that an agent would get instead, or nil. Compare adds the current owner's
	// default namespace to it.
	Definition  *dynamic.Definition
	IsTeamOwned bool
	// Approved lists approved subjects, in addition to the stored ones.
	Approved []string
}

// Compare compares an account with the agents that would take it over.
func (s *Service) Compare(ctx context.Context, r Request) (*Comparison, error) {
	ctx, cancel := context.WithTimeout(ctx, comparisonTimeout)
	defer cancel()
	approval, err := s.index.Approval(ctx, r.Name)
	if err != nil {
		return nil, err
	}
	p := &comparer{name: r.Name, owner: r.From, check: s.opts.Check, applyPolicy: s.opts.Registry.ApplyPolicy,
		records: r.Records, approved: r.Approved}
	if p.owner == nil {
		p.owner = s.opts.BuiltIn
		p.isBuiltIn = true
		p.approved = union(approval.Approved, r.Approved) // A stored approval covers only the built-in account.
		if p.caching, err = s.readCaching(ctx, r.Name); err != nil {
			return nil, err
		}
	}

	var eligible []store.Agent
	if r.Definition != nil {
		eligible = dynamic.EligibleAgents(*r.Definition, r.IsTeamOwned, s.opts.Directory.Agents())
	}
	if len(eligible)+len(r.Candidates) == 0 {
		return NotCompared("no agent is connected for the account", "connect an agent").approve(p.approved), nil
	}

	p.readOwner(ctx)
	if errors.Is(p.accountErr, inspect.ErrNoPlugin) {
		return nil, errClouddriverDown
	}
	if r.Definition == nil {
		c := p.compareAll(ctx, r.Candidates).approve(p.approved)
		s.recordBlockers(ctx, r.Name, c)
		return c, nil
	}
	if err := r.Definition.InheritDefaultNamespace(p.account.GetDefaultNamespace()); err != nil {
		return nil, err
	}
	return p.compareFirst(ctx, *r.Definition, eligible).approve(p.approved), nil
}

// recordBlockers lets "fairlead status" name what keeps an account waiting. The comparison does not depend on that.
func (s *Service) recordBlockers(ctx context.Context, name string, c *Comparison) {
	if err := s.opts.Store.SetPlanBlockers(ctx, name, strings.Join(c.Blockers(), ",")); err != nil {
		s.opts.Log.Warn("failed to record the result of a comparison", "account", name, "error", err)
	}
}

// Switch lets the waiting agents of a comparison take over the account. The caller must be an operator. Switch does not
// wait for the agents or for Clouddriver.
func (s *Service) Switch(ctx context.Context, actor, name string, c *Comparison) error {
	if c.IsBlocked() {
		return errors.New(c.Problem())
	}
	approval, err := s.index.Approval(ctx, name)
	if err != nil {
		return err
	}
	approval.Handover = c.toHandover(approval.Approved)
	if err := s.index.Grant(ctx, approval); err != nil {
		return err
	}
	return s.audit(ctx, actor, name, "agent="+c.Agent)
}

// toHandover returns the state to store. It keeps a new approval only if the comparison has needed it.
func (c *Comparison) toHandover(approved []string) builtin.Handover {
	h := builtin.Handover{Approved: slices.Clone(approved), Blockers: c.Blockers()}
	for _, d := range c.Differences {
		if d.IsApproved {
			h.Approved = union(h.Approved, []string{d.Subject})
		}
	}
	if !c.IsBlocked() {
		h.Match = &c.match
	}
	return h
}

// CheckDefinition returns the reason why a new definition of a dynamic account may not replace the built-in account, or
// "". It also returns the placement that it checked.
func (s *Service) CheckDefinition(ctx context.Context, req dynamic.ChangeRequest,
	d *dynamic.Definition) (placement, reason string, err error) {
	c, err := s.Compare(ctx, Request{Name: d.Name, Definition: d, IsTeamOwned: len(req.Team) > 0})
	if err != nil {
		return "", "", err
	}
	if c.IsBlocked() {
		return "", mismatchMessage(d.Name, c), nil
	}
	if req.DryRun {
		return c.Placement, "", nil
	}
	return c.Placement, "", s.AuditApproved(ctx, req.Actor, d.Name, c)
}

func mismatchMessage(name string, c *Comparison) string {
	return fmt.Sprintf(`the built-in provider keeps account %q: %s. Remove the differences, or ask an operator to run `+
		`"fairlead account allow-replacement %s %s"`, name, c.Problem(), shell.Quote(name), c.ApproveFlag())
}

// AuditApproved records the approved differences of a handover, if it has any. The request's own audit entry has only
// their subjects.
func (s *Service) AuditApproved(ctx context.Context, actor, name string, c *Comparison) error {
	detail := c.describe(true)
	if detail == "" {
		return nil
	}
	return s.audit(ctx, actor, name, "approved "+detail)
}

func (s *Service) audit(ctx context.Context, actor, name, detail string) error {
	return s.opts.Store.AddAuditEntry(ctx, store.AuditEntry{
		Actor:       truncate.Text(actor, 255),
		Bridge:      truncate.Text(s.opts.BridgeName, 190),
		Action:      "account.handover",
		Target:      name,
		Detail:      truncate.Text(detail, 2048),
		Outcome:     "ok",
		OutcomeCode: reasoncode.Succeeded,
	})
}
