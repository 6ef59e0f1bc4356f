package registry

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"slices"

	"github.com/fairlead/fairlead/bridge/internal/base/groupspec"
	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/internal/accountname"
)

// This file validates and stores the definitions of dynamic groups.

// maxDefinitionBytes is the capacity of the database column that stores a definition.
const maxDefinitionBytes = 65535

// Errors for a Precondition that does not hold.
var (
	ErrGroupExists   = errors.New("already exists; choose another name, or edit the existing group")
	ErrStaleRevision = errors.New("was changed after you loaded it; nothing was saved")
)

// Precondition restricts what a definition may replace. The zero value allows any change.
//
// The database enforces a precondition across bridges: a create inserts the row, and an update locks the row and
// compares it with the definition that the precondition was checked against.
type Precondition struct {
	// CreateOnly rejects the change if the group exists.
	CreateOnly bool
	// Revision rejects the change unless the group exists and has this revision.
	Revision string
}

// Revision returns the revision of a stored group.
func Revision(row store.Group) string {
	sum := sha256.Sum256([]byte(row.Definition))
	return hex.EncodeToString(sum[:12])
}

// DefinitionChange is a definition that has been validated and authorized.
type DefinitionChange struct {
	Spec groupspec.Spec
	// Exists is true if the definition replaces a group.
	Exists bool

	replaced store.Group
}

// Validate runs all checks of Set, without storing anything.
func (r *Registry) Validate(ctx context.Context, definition string, p Precondition,
	authorize Authorizer) (change DefinitionChange, err error) {
	if len(definition) > maxDefinitionBytes {
		return change, fmt.Errorf("%w: the definition has %d bytes, and the limit is %d; select members by label "+
			"instead of by name, or define the group in the bridge configuration", ErrInvalidDefinition,
			len(definition), maxDefinitionBytes)
	}
	if p.CreateOnly && p.Revision != "" {
		return change, fmt.Errorf("%w: create_only cannot be combined with expected_revision", ErrInvalidDefinition)
	}
	if change.Spec, err = r.parseDefinition(definition); err != nil {
		return change, fmt.Errorf("%w: %w", ErrInvalidDefinition, err)
	}
	if err := authorize(change.Spec); err != nil {
		return change, err
	}
	name := change.Spec.Name
	if containsName(r.configuredSpecs(), name) {
		return change, fmt.Errorf("group %q: %w", name, ErrDefinedInConfig)
	}
	if err := r.Refresh(ctx); err != nil {
		return change, err
	}
	change.replaced, change.Exists = r.FindDynamic(name)
	switch {
	case !change.Exists && p.Revision != "":
		return change, fmt.Errorf("group %q: %w", name, ErrNoDynamicGroup)
	case !change.Exists:
		return change, r.validateNewName(ctx, name)
	case p.CreateOnly:
		return change, fmt.Errorf("group %q %w", name, ErrGroupExists)
	}
	if err := authorize(r.specForAuthorization(change.replaced)); err != nil {
		return change, err
	}
	if p.Revision != "" && p.Revision != Revision(change.replaced) {
		return change, fmt.Errorf("group %q %w", name, ErrStaleRevision)
	}
	return change, nil
}

// Set creates or updates a group, and returns its name. The change takes effect on this bridge immediately.
// authorize must accept both the new definition and the one that it replaces.
func (r *Registry) Set(ctx context.Context, definition, actor string, p Precondition,
	authorize Authorizer) (string, error) {
	change, err := r.Validate(ctx, definition, p, authorize)
	if err != nil {
		return "", err
	}
	row := store.Group{Name: change.Spec.Name, Definition: definition, UpdatedBy: actor}
	if change.Exists {
		err = r.store.UpdateGroup(ctx, row, change.replaced.Definition)
	} else {
		err = r.store.CreateGroup(ctx, row)
	}
	switch lostRace := errors.Is(err, store.ErrGroupChanged); {
	case lostRace && p.CreateOnly:
		return "", fmt.Errorf("group %q %w", row.Name, ErrGroupExists)
	case lostRace && p.Revision != "":
		return "", fmt.Errorf("group %q %w", row.Name, ErrStaleRevision)
	case err != nil:
		return "", err
	}
	return row.Name, r.Refresh(ctx)
}

// validateNewName returns an error if another group or an account has the name, or if there are too many groups.
func (r *Registry) validateNewName(ctx context.Context, name string) error {
	others := slices.DeleteFunc(slices.Clone(r.dynamic.Load().rows), func(g store.Group) bool { return g.Name == name })
	for _, other := range others {
		if accountname.Conflict(other.Name, name) {
			return fmt.Errorf("%w: group %q differs only in case from %q", ErrInvalidDefinition, name, other.Name)
		}
	}
	if len(others) >= maxDynamicGroups {
		return fmt.Errorf("%w: %d groups exist, and the limit is %d", ErrInvalidDefinition, len(others),
			maxDynamicGroups)
	}
	account, err := r.store.FindAccountName(ctx, name)
	if err != nil {
		return err
	}
	if account != "" {
		return fmt.Errorf("%w: name %q is already used by account %q; choose another name", ErrInvalidDefinition, name,
			account)
	}
	if r.CheckBuiltInName == nil {
		return nil
	}
	reason, err := r.CheckBuiltInName(ctx, name)
	if reason != "" {
		return fmt.Errorf("%w: %s", ErrInvalidDefinition, reason)
	}
	return err
}

// Delete deletes a dynamic group, but not its member accounts. authorize must accept the group's definition.
func (r *Registry) Delete(ctx context.Context, name string, authorize Authorizer) error {
	if containsName(r.configuredSpecs(), name) {
		return fmt.Errorf("group %q: %w", name, ErrDefinedInConfig)
	}
	if err := r.Refresh(ctx); err != nil {
		return err
	}
	current, found := r.FindDynamic(name)
	if !found {
		return fmt.Errorf("group %q: %w", name, ErrNoDynamicGroup)
	}
	if err := authorize(r.specForAuthorization(current)); err != nil {
		return err
	}
	if err := r.store.DeleteGroup(ctx, name, current.Definition); err != nil {
		return err
	}
	return r.Refresh(ctx)
}

// specForAuthorization returns the spec that a caller must be authorized for to change a stored group. If this bridge
// cannot parse the definition, it returns a spec that selects all accounts, because the group may include any account.
func (r *Registry) specForAuthorization(row store.Group) groupspec.Spec {
	spec, err := r.parseDefinition(row.Definition)
	if err != nil {
		return groupspec.Spec{Name: row.Name, Accounts: []string{"*"}}
	}
	return spec
}
