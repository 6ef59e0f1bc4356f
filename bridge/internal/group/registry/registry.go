package registry

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/fairlead/fairlead/bridge/internal/base/groupspec"
	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/internal/accountname"
)

// maxDynamicGroups limits the number of groups that are created at run time, because each group adds an account to
// Clouddriver.
const maxDynamicGroups = 200

// ErrDefinedInConfig means that a group can be changed only in the configuration file. ErrNoDynamicGroup means that no
// group with that name was created at run time.
var (
	ErrDefinedInConfig = errors.New("defined in the bridge configuration (accounts.groups); change it there")
	ErrNoDynamicGroup  = errors.New("no such group; run \"fairlead group list\" to see all groups")
	// ErrInvalidDefinition means that a group definition is invalid or exceeds a limit.
	ErrInvalidDefinition = errors.New("nothing was changed")
	// ErrUnreadableDefinition means that a newer bridge has stored settings that this version does not support.
	ErrUnreadableDefinition = errors.New("this bridge cannot parse the stored definition; upgrade the bridge")
)

// SpecStore persists the groups created at run time. It is implemented by store.Store.
type SpecStore interface {
	Groups(ctx context.Context) ([]store.Group, error)
	CreateGroup(ctx context.Context, g store.Group) error
	UpdateGroup(ctx context.Context, g store.Group, previous string) error
	DeleteGroup(ctx context.Context, name, previous string) error
	FindAccountName(ctx context.Context, name string) (string, error)
	FindGroupName(ctx context.Context, name string) (string, error)
}

// Authorizer returns an error unless the caller may manage a group with the given definition.
type Authorizer func(groupspec.Spec) error

// Registry holds the group definitions from the configuration and the dynamic groups created at run time. If both
// define a name, the configuration wins. A dynamic group reaches all bridges that share a database within seconds.
type Registry struct {
	// CheckBuiltInName returns the reason to reject a new group because of a built-in account, or "". It may be nil.
	CheckBuiltInName func(ctx context.Context, name string) (reason string, err error)

	store SpecStore
	// configuredSpecs returns the groups in the current configuration. parseDefinition parses a definition in the
	// configuration's format.
	configuredSpecs func() []groupspec.Spec
	parseDefinition func(definition string) (groupspec.Spec, error)
	onChange        func()
	log             *slog.Logger

	refreshMu sync.Mutex // serializes Refresh, so that an older result cannot replace a newer one
	dynamic   atomic.Pointer[dynamicGroups]
}

// dynamicGroups is the immutable result of a Refresh. specs omits the rows that cannot be parsed.
type dynamicGroups struct {
	rows  []store.Group
	specs []groupspec.Spec
}

// New returns a Registry. onChange is called when the dynamic groups change.
func New(s SpecStore, configured func() []groupspec.Spec, parse func(string) (groupspec.Spec, error),
	onChange func(), log *slog.Logger) *Registry {
	r := &Registry{store: s, configuredSpecs: configured, parseDefinition: parse, onChange: onChange, log: log}
	r.dynamic.Store(&dynamicGroups{})
	return r
}

// Specs returns the specs of all groups that are in effect.
func (r *Registry) Specs() []groupspec.Spec {
	configured := r.configuredSpecs()
	all := slices.Clone(configured)
	for _, spec := range r.dynamic.Load().specs {
		if !containsName(configured, spec.Name) {
			all = append(all, spec)
		}
	}
	return all
}

// containsName reports whether any of the specs has the name, ignoring case.
func containsName(specs []groupspec.Spec, name string) bool {
	return slices.ContainsFunc(specs, func(r groupspec.Spec) bool { return accountname.Conflict(r.Name, name) })
}

// Refresh reloads the dynamic groups from the database.
func (r *Registry) Refresh(ctx context.Context) error {
	r.refreshMu.Lock()
	defer r.refreshMu.Unlock()
	rows, err := r.store.Groups(ctx)
	if err != nil || slices.Equal(rows, r.dynamic.Load().rows) {
		return err
	}
	var specs []groupspec.Spec
	for _, row := range rows {
		spec, err := r.parseDefinition(row.Definition)
		if err != nil { // A newer bridge may have stored keys that this version does not support.
			r.log.Warn("skipping a group whose definition this bridge cannot parse", "group", row.Name,
				"error", err.Error())
			continue
		}
		specs = append(specs, spec)
	}
	r.dynamic.Store(&dynamicGroups{rows: rows, specs: specs})
	r.onChange()
	return nil
}

// Unreadable returns the names of the stored groups that Refresh has skipped.
func (r *Registry) Unreadable() (names []string) {
	dynamic := r.dynamic.Load()
	for _, row := range dynamic.rows {
		if !containsName(dynamic.specs, row.Name) {
			names = append(names, row.Name)
		}
	}
	return names
}

// FindDynamic returns the row of a dynamic group. It returns false if there is no such group or the configuration
// defines the name.
func (r *Registry) FindDynamic(name string) (_ store.Group, found bool) {
	for _, row := range r.dynamic.Load().rows {
		if row.Name == name && !containsName(r.configuredSpecs(), name) {
			return row, true
		}
	}
	return store.Group{}, false
}

// Load returns the current spec of a group. The row is nil if the group is defined in the configuration. Unlike Find,
// Load reads the database, so it includes the changes that other bridges have just made.
func (r *Registry) Load(ctx context.Context, name string) (groupspec.Spec, *store.Group, error) {
	for _, spec := range r.configuredSpecs() {
		if spec.Name == name {
			return spec, nil, nil
		}
	}
	if err := r.Refresh(ctx); err != nil {
		return groupspec.Spec{}, nil, err
	}
	row, found := r.FindDynamic(name)
	if !found {
		return groupspec.Spec{}, nil, fmt.Errorf("group %q: %w", name, ErrNoDynamicGroup)
	}
	spec, err := r.parseDefinition(row.Definition)
	if err != nil {
		return spec, nil, fmt.Errorf("group %q: %w: %w", name, ErrUnreadableDefinition, err)
	}
	return spec, &row, nil
}

// NameIndex looks up group names for the account registry. It is separate from Registry, because the account registry
// is created first.
type NameIndex struct {
	Store SpecStore
	// ConfiguredSpecs returns the groups that the configuration file defines.
	ConfiguredSpecs func() []groupspec.Spec
}

// FindGroupName returns the name of the group that matches name, ignoring case, or "" if there is none. It queries the
// database, so it also finds a group that another bridge has just created.
func (n NameIndex) FindGroupName(ctx context.Context, name string) (string, error) {
	for _, spec := range n.ConfiguredSpecs() {
		if accountname.Conflict(spec.Name, name) {
			return spec.Name, nil
		}
	}
	return n.Store.FindGroupName(ctx, name)
}
