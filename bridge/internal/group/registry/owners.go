package registry

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/fairlead/fairlead/bridge/internal/base/groupspec"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/rollout"
	"github.com/fairlead/fairlead/internal/english"
	"github.com/fairlead/fairlead/internal/reasoncode"
	"github.com/fairlead/fairlead/internal/shell"
)

// This file applies groupspec.Spec.UnnamedOwners to new definitions, to new tokens, and to the groups in effect.

// maxListedOwners limits the owners that a message names.
const maxListedOwners = 5

// ErrUnnamedOwners means that a request would create or widen an Exposure.
var ErrUnnamedOwners = errors.New("a group must name its owners")

// OwnerSource lists the identities of agents. It is implemented by identity.AgentAuthenticator.
type OwnerSource interface {
	Owners() (owners []groupspec.Owner, isComplete bool)
	RefreshOwners(ctx context.Context) error
}

// Exposure is a group that several owners can join by label or zone, although it does not name all of them.
type Exposure struct {
	Group   string
	Unnamed []groupspec.Owner
}

// Describe returns the group and the identities. A team does not see the identities, which may be those of others.
func (e Exposure) Describe(visible Visibility) string {
	if visible.IsLimited() {
		return e.summary()
	}
	return e.String()
}

func (e Exposure) summary() string {
	return fmt.Sprintf("group %q: agents of several owners can join by declaring a label or zone, "+
		"and would receive the group's Secrets", e.Group)
}

// String describes the exposure with its owners, for a user who sees all accounts.
func (e Exposure) String() string {
	var names []string
	for _, owner := range e.Unnamed {
		names = append(names, fmt.Sprintf("%s (%s)", owner.Identity, english.List(owner.Patterns, maxListedOwners)))
	}
	slices.Sort(names)
	return e.summary() + ". Its account patterns lack those of " + english.List(names, maxListedOwners)
}

// ExposureFix is how to clear an Exposure.
const ExposureFix = "set the group's accounts to the patterns of the owners that may receive its Secrets, " +
	"or exclude the others with except"

// Command returns the command for ExposureFix.
func (e Exposure) Command() string {
	return "fairlead group edit " + shell.Quote(e.Group) + " --accounts PATTERN,..."
}

// FindExposure returns the exposure of a group, if it has one. It reads only memory.
func (d *Directory) FindExposure(spec *groupspec.Spec) (_ Exposure, found bool) {
	if !spec.HasSelfDeclaredSelector() {
		return Exposure{}, false
	}
	owners, _ := d.Owners.Owners()
	// The identity that represents an owner must not change between calls.
	slices.SortFunc(owners, func(a, b groupspec.Owner) int { return strings.Compare(a.Identity, b.Identity) })
	unnamed := spec.UnnamedOwners(owners)
	return Exposure{Group: spec.Name, Unnamed: unnamed}, len(unnamed) > 0
}

// OwnerProblem returns why no manifest may be sent to the members of a group, or the zero Problem. The configuration
// file and concurrent requests can create an exposure that no request was rejected for.
func (d *Directory) OwnerProblem(spec *groupspec.Spec) rollout.Problem {
	if spec == nil || !spec.HasSelfDeclaredSelector() {
		return rollout.Problem{}
	}
	owners, isComplete := d.Owners.Owners()
	if !isComplete {
		return rollout.Problemf(reasoncode.NotReady, "the bridge has not loaded all tokens yet")
	}
	if len(spec.UnnamedOwners(owners)) == 0 {
		return rollout.Problem{}
	}
	return rollout.Problemf(reasoncode.UnnamedOwners,
		"agents of several owners can join the group by declaring a label or zone; %s", ExposureFix)
}

// CheckDefinitionOwners returns an error if a new definition has an exposure.
func (d *Directory) CheckDefinitionOwners(ctx context.Context, visible Visibility, spec *groupspec.Spec) error {
	if !spec.HasSelfDeclaredSelector() {
		return nil
	}
	if err := d.Owners.RefreshOwners(ctx); err != nil {
		return err
	}
	if exposure, found := d.FindExposure(spec); found {
		return exposure.reject(visible)
	}
	return nil
}

// CheckTokenOwner returns an error if a new token for patterns would create or widen an exposure. specs are the current
// groups.
func (d *Directory) CheckTokenOwner(ctx context.Context, visible Visibility, specs []groupspec.Spec,
	patterns []string) error {
	if !slices.ContainsFunc(specs, func(s groupspec.Spec) bool { return s.HasSelfDeclaredSelector() }) {
		return nil
	}
	if err := d.Owners.RefreshOwners(ctx); err != nil {
		return err
	}

	before, _ := d.Owners.Owners()
	after := append(slices.Clone(before), groupspec.Owner{Identity: "the new token", Patterns: patterns})
	var rejections []error
	for _, spec := range specs {
		exposure := Exposure{Group: spec.Name, Unnamed: spec.UnnamedOwners(after)}
		if len(exposure.Unnamed) > len(spec.UnnamedOwners(before)) {
			rejections = append(rejections, exposure.reject(visible))
		}
	}
	return errors.Join(rejections...)
}

func (e Exposure) reject(visible Visibility) error {
	return fmt.Errorf("%w: %s; %s", ErrUnnamedOwners, e.Describe(visible), ExposureFix)
}
