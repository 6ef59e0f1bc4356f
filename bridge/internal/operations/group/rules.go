package group

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"

	"github.com/fairlead/fairlead/bridge/internal/operations/group/groupspec"
	"github.com/fairlead/fairlead/bridge/internal/store"
)

// maximumRules is how many groups people may make: each is one more account of Clouddriver.
const maximumRules = 200

// ErrInFile says that a group is in the configuration, where only its file changes it; ErrNoRule that nobody made one.
var (
	ErrInFile = errors.New("defined in the bridge configuration (accounts.groups); change it there")
	ErrNoRule = errors.New("no such group; run \"fairlead group list\" to see all groups")
	// ErrInvalid says that a definition makes no sense, or goes beyond what there may be.
	ErrInvalid = errors.New("nothing was changed")
)

// RuleStore keeps groups that people made (store.Store).
type RuleStore interface {
	Groups(ctx context.Context) ([]store.Group, error)
	CreateGroup(ctx context.Context, g store.Group) error
	UpdateGroup(ctx context.Context, g store.Group, previous string) error
	DeleteGroup(ctx context.Context, name, previous string) error
	FindAccountName(ctx context.Context, name string) (string, error)
	FindGroupName(ctx context.Context, name string) (string, error)
}

// Authorizer returns an error unless the caller may manage a group with the given definition.
type Authorizer func(groupspec.Spec) error

// Rules are the groups: those of the configuration, and those that people made at run time. Where both have a name, the
// configuration's counts. All bridges of a database have the latter, seconds after they were set.
type Rules struct {
	store RuleStore
	// configured may change; parse reads a definition as the configuration has it.
	configured func() []groupspec.Spec
	parse      func(definition string) (groupspec.Spec, error)
	changed    func()
	log        *slog.Logger

	reading sync.Mutex // so that an older reading does not replace a newer one

	mu    sync.Mutex
	rows  []store.Group
	rules []groupspec.Spec
}

// NewRules makes rules. changed is told when others than those of the configuration change.
func NewRules(s RuleStore, configured func() []groupspec.Spec, parse func(string) (groupspec.Spec, error),
	changed func(), log *slog.Logger) *Rules {
	return &Rules{store: s, configured: configured, parse: parse, changed: changed, log: log}
}

// All are the rules that count.
func (r *Rules) All() []groupspec.Spec {
	configured := r.configured()
	all := slices.Clone(configured)
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, rule := range r.rules {
		if !taken(configured, rule.Name) {
			all = append(all, rule)
		}
	}
	return all
}

// Find returns the group that has exactly the given name.
func (r *Rules) Find(name string) (groupspec.Spec, bool) {
	for _, rule := range r.All() {
		if rule.Name == name {
			return rule, true
		}
	}
	return groupspec.Spec{}, false
}

// taken tells whether one of the rules has a name, whatever its case.
func taken(rules []groupspec.Spec, name string) bool {
	return slices.ContainsFunc(rules, func(r groupspec.Spec) bool { return strings.EqualFold(r.Name, name) })
}

// Read takes over what the database has.
func (r *Rules) Read(ctx context.Context) error {
	r.reading.Lock()
	defer r.reading.Unlock()
	rows, err := r.store.Groups(ctx)
	if err != nil {
		return err
	}
	r.mu.Lock()
	same := slices.Equal(rows, r.rows)
	r.mu.Unlock()
	if same {
		return nil
	}
	var rules []groupspec.Spec
	for _, row := range rows {
		rule, err := r.parse(row.Definition)
		if err != nil { // a newer bridge may have stored what this one does not know
			r.log.Warn("skipping a group whose definition this bridge cannot parse", "group", row.Name,
				"error", err.Error())
			continue
		}
		rules = append(rules, rule)
	}
	r.mu.Lock()
	r.rows, r.rules = rows, rules
	r.mu.Unlock()
	r.changed()
	return nil
}

// Made is a group that somebody made at run time; false: the configuration has it.
func (r *Rules) Made(name string) (row store.Group, made bool) {
	if taken(r.configured(), name) {
		return row, false
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	i := slices.IndexFunc(r.rows, func(g store.Group) bool { return g.Name == name })
	if i < 0 {
		return row, false
	}
	return r.rows[i], true
}

// Set creates or updates a group. The change takes effect on this bridge immediately. authorize must accept both the
// new definition and the one that it replaces.
func (r *Rules) Set(ctx context.Context, definition, actor string, authorize Authorizer) error {
	rule, err := r.parse(definition)
	if err != nil {
		return fmt.Errorf("%w: %w", ErrInvalid, err)
	}
	if err := authorize(rule); err != nil {
		return err
	}
	if taken(r.configured(), rule.Name) {
		return fmt.Errorf("group %q: %w", rule.Name, ErrInFile)
	}
	if err := r.Read(ctx); err != nil {
		return err
	}
	row := store.Group{Name: rule.Name, Definition: definition, Actor: actor}
	if current, exists := r.Made(rule.Name); exists {
		err = r.update(ctx, current, row, authorize)
	} else {
		err = r.create(ctx, row)
	}
	if err != nil {
		return err
	}
	return r.Read(ctx)
}

// create stores a new group, unless another group or an account already has its name.
func (r *Rules) create(ctx context.Context, row store.Group) error {
	r.mu.Lock()
	others := slices.DeleteFunc(slices.Clone(r.rows), func(g store.Group) bool { return g.Name == row.Name })
	r.mu.Unlock()
	for _, other := range others {
		if strings.EqualFold(other.Name, row.Name) {
			return fmt.Errorf("%w: group %q differs only in case from %q", ErrInvalid, row.Name, other.Name)
		}
	}
	if len(others) >= maximumRules {
		return fmt.Errorf("%w: %d groups exist, and the limit is %d", ErrInvalid, len(others), maximumRules)
	}
	account, err := r.store.FindAccountName(ctx, row.Name)
	if err != nil {
		return err
	}
	if account != "" {
		return fmt.Errorf("%w: name %q is already used by account %q; choose another name", ErrInvalid, row.Name,
			account)
	}
	return r.store.CreateGroup(ctx, row)
}

func (r *Rules) update(ctx context.Context, current, next store.Group, authorize Authorizer) error {
	if err := authorize(r.storedRule(current)); err != nil {
		return err
	}
	return r.store.UpdateGroup(ctx, next, current.Definition)
}

// storedRule returns a row's definition for authorization. A definition that this bridge cannot parse may cover any
// account.
func (r *Rules) storedRule(row store.Group) groupspec.Spec {
	rule, err := r.parse(row.Definition)
	if err != nil {
		return groupspec.Spec{Name: row.Name, Accounts: []string{"*"}}
	}
	return rule
}

// Delete takes a group out of Clouddriver. Its accounts stay. authorize must accept the group's definition.
func (r *Rules) Delete(ctx context.Context, name string, authorize Authorizer) error {
	if taken(r.configured(), name) {
		return fmt.Errorf("group %q: %w", name, ErrInFile)
	}
	if err := r.Read(ctx); err != nil {
		return err
	}
	current, made := r.Made(name)
	if !made {
		return fmt.Errorf("group %q: %w", name, ErrNoRule)
	}
	if err := authorize(r.storedRule(current)); err != nil {
		return err
	}
	if err := r.store.DeleteGroup(ctx, name, current.Definition); err != nil {
		return err
	}
	return r.Read(ctx)
}
