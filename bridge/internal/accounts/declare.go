package accounts

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"regexp"
	"time"

	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"

	"github.com/fairlead/fairlead/bridge/internal/store"
	"github.com/fairlead/fairlead/internal/limits"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// maximumName is the longest name of an account: with it every name that Clouddriver's tables make of an account still
// fits.
const maximumName = limits.AccountNameBytes

var nameForm = regexp.MustCompile(`^[A-Za-z0-9][A-Za-z0-9._-]*$`)

// Scope is which accounts an agent may serve (identity.Identity): why it may not serve one, and what to do; "": it may.
type Scope interface {
	Refuses(account string) string
	// Subject tells one identity from another.
	Subject() string
}

// Declare takes what an agent says about its accounts and returns a verdict for each, in the same order. An error means
// that the database could not be asked about those that have none, and that all have to be declared again. What the
// registry knows to be the same already is accepted without the database.
//
// given decides which dynamic accounts the agent may serve. If it is nil, the agent may serve all of them.
func (r *Registry) Declare(ctx context.Context, agent *linkv1.Agent, scope Scope, given Given,
	declared []*linkv1.Account) ([]*linkv1.AccountVerdict, error) {
	undecided, away := r.learn(ctx, declared)
	verdicts := make([]*linkv1.AccountVerdict, 0, len(declared))
	seen := map[string]string{}
	for _, d := range declared {
		reason := refuse(d.GetName(), scope)
		policy := r.policy(d.GetName())
		if other, twice := seen[store.Folded(d.GetName())]; twice && reason == "" {
			reason = fmt.Sprintf("name: the agent declares both %q and %q; account names must differ by more than case", other,
				d.GetName())
		}
		if reason == "" {
			reason = r.refuseReleased(d.GetName())
		}
		if reason == "" && d.GetDynamic() != 0 && given != nil {
			var err error
			if reason, err = given.Forbids(ctx, d.GetName()); err != nil {
				away = err
				continue
			}
		}
		if reason == "" && undecided[d.GetName()] {
			continue
		}
		if reason == "" {
			reason = r.contest(agent, d)
		}
		if reason == "" {
			seen[store.Folded(d.GetName())] = d.GetName()
			var err error
			complete := policy.completes(placed(agent, r.bind(d)))
			if reason, err = r.declare(ctx, agent, scope.Subject(), given, complete); err != nil {
				away = err
				continue
			}
		}
		verdict := &linkv1.AccountVerdict{Account: d.GetName(), Accepted: reason == "", Reason: reason}
		if verdict.GetAccepted() {
			verdict.Cache, verdict.Settings = policy.Cache, policy.Settings
		}
		verdicts = append(verdicts, verdict)
	}
	return verdicts, away
}

// placed adds the zone of the agent, by which groups find accounts whose agent is away, too.
func placed(agent *linkv1.Agent, d *linkv1.Account) *linkv1.Account {
	if d.GetZone() == agent.GetZone() {
		return d
	}
	d = proto.CloneOf(d)
	d.Zone = agent.GetZone()
	return d
}

// CheckName says why no account may have such a name; "" if one may.
func CheckName(name string) string {
	switch {
	case !nameForm.MatchString(name):
		return fmt.Sprintf("name: invalid value %q: must start with a letter or digit and contain only letters, digits, '.', '_' and '-'",
			name)
	case len(name) > maximumName:
		return fmt.Sprintf("name: too long (%d characters, maximum %d)", len(name), maximumName)
	}
	return ""
}

// refuse says why nobody may declare such an account with that identity; "" if one may.
func refuse(name string, scope Scope) string {
	if problem := CheckName(name); problem != "" {
		return problem
	}
	return scope.Refuses(name)
}

// declare stores a declaration; the reason is "" when it did.
func (r *Registry) declare(ctx context.Context, agent *linkv1.Agent, identity string, given Given,
	d *linkv1.Account) (reason string, err error) {
	name, who := d.GetName(), describe(agent)
	r.mu.Lock()
	known, removing := r.accounts[name], r.removing[name]
	r.mu.Unlock()
	if known != nil && !removing && known.Agent == who && proto.Equal(known.Declared, d) {
		return "", nil
	}
	next := &account{
		Account:   Account{Declared: proto.CloneOf(d), Agent: who},
		broughtBy: identity,
		bytes:     proto.Size(d),
	}
	before := 0
	if known != nil {
		before, next.broughtBy = known.bytes, cmp.Or(known.broughtBy, identity) // neither ever changes
	}
	if reason := r.exceeds(next.broughtBy, known == nil, next.bytes-before); reason != "" {
		return reason, nil
	}
	if known == nil {
		if reason, err := r.GroupConflict(ctx, name); reason != "" || err != nil {
			return reason, err
		}
		others, err := r.o.Store.StockNames(ctx, r.o.ApplicationsTable, name)
		if err != nil {
			return "", err
		}
		if len(others) > 0 {
			return differsInCase(name, others[0]), nil
		}
	}
	if known == nil {
		if err := r.wait(ctx, d); err != nil {
			return "", err
		}
	}
	// Multi-line or unsorted JSON would make equal declarations look different to people only; the registry compares
	// messages.
	text, err := encode(d, next.broughtBy)
	if err != nil {
		return fmt.Sprintf("cannot store the declaration of account %q: %v", name, err), nil
	}
	var admission store.Admission
	if d.GetDynamic() != 0 && given != nil {
		admission = given.Admission()
	}
	revision, err := r.o.Store.PutAccount(ctx, name, text, who, admission)
	if refused := (store.NotAdmitted{}); errors.As(err, &refused) {
		return refused.Reason, nil
	}
	if errors.Is(err, store.ErrTaken) {
		return differsInCase(name, r.holder(name)), nil
	}
	if store.IsData(err) {
		return fmt.Sprintf("cannot store the declaration of account %q: %v", name, err), nil
	}
	if err != nil {
		return "", err
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.stored++
	next.revision, next.stored = revision, r.stored
	if known != nil {
		next.Facts, next.LastSeen = known.Facts, known.LastSeen
	}
	r.put(name, next)
	return "", nil
}

// GroupConflict returns the reason to reject a new account if a group already has its name, and "" otherwise. Such an
// account would hide the group and receive its deployments.
func (r *Registry) GroupConflict(ctx context.Context, name string) (reason string, err error) {
	if r.o.GroupNamed == nil {
		return "", nil
	}
	group, err := r.o.GroupNamed(ctx, name)
	if err != nil || group == "" {
		return "", err
	}
	return fmt.Sprintf("name: %q is already used by group %q; choose another name", name, group), nil
}

func differsInCase(name, other string) string {
	return fmt.Sprintf("name: %q differs from account %q only by case, and Clouddriver's tables are case-insensitive; choose another name", name, other)
}

// holder is the known account whose name is the same but for case.
func (r *Registry) holder(name string) string {
	r.mu.Lock()
	defer r.mu.Unlock()
	for other := range r.accounts {
		if store.Folded(other) == store.Folded(name) {
			return other
		}
	}
	return store.Folded(name)
}

func describe(agent *linkv1.Agent) string {
	if agent.GetName() != "" {
		return agent.GetName()
	}
	return agent.GetInstance()
}

// SetFacts stores what an agent knows of an accepted account. Facts of accounts that are not there are dropped.
func (r *Registry) SetFacts(ctx context.Context, facts *linkv1.Facts) error {
	name := facts.GetAccount()
	r.mu.Lock()
	known := r.accounts[name]
	r.mu.Unlock()
	if known == nil {
		return nil
	}
	if facts.GetProblem() != "" && len(facts.GetNamespaces()) == 0 {
		// The agent could not look yet, and every cluster has namespaces: what was known before still is.
		merged := proto.CloneOf(facts)
		merged.Namespaces, merged.CustomResources = known.Facts.GetNamespaces(), known.Facts.GetCustomResources()
		if merged.GetServerVersion() == "" {
			merged.ServerVersion = known.Facts.GetServerVersion()
		}
		facts = merged
	}
	if proto.Equal(known.Facts, facts) {
		return nil
	}
	text, err := protojson.Marshal(facts)
	if err != nil {
		return fmt.Errorf("cluster information of account %q: %w", name, err)
	}
	revision, err := r.o.Store.PutFacts(ctx, name, string(text))
	if err != nil {
		return err
	}
	if revision == 0 {
		return nil
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if now := r.accounts[name]; now != nil {
		next := *now
		next.Facts, next.revision = proto.CloneOf(facts), revision
		r.put(name, &next)
	}
	return nil
}

// Remove takes an account out: from the list at once, then everything that Clouddriver's tables hold of it. An agent
// that still declares it brings it back at its next session. It returns how many rows were deleted, and whether the
// account was there.
func (r *Registry) Remove(ctx context.Context, name string) (deleted int, found bool, err error) {
	if found, err = r.o.Store.MarkRemoving(ctx, name); err != nil || !found {
		return 0, found, err
	}
	r.leave(name)
	r.mu.Lock()
	r.drop(name)
	r.removing[name] = true
	r.mu.Unlock()
	defer func() {
		r.mu.Lock()
		delete(r.removing, name)
		r.mu.Unlock()
	}()
	if deleted, err = r.o.Cache.Remove(ctx, name); err != nil {
		return deleted, true, err
	}
	r.o.Log.Info("account removed", "account", name, "rows", deleted)
	r.mu.Lock()
	alone := len(r.o.Directory.Others()) == 0
	if !alone {
		r.forgotten[name] = time.Now()
	}
	r.mu.Unlock()
	if !alone {
		return deleted, true, nil
	}
	return deleted, true, r.o.Store.DeleteAccount(ctx, name)
}

// forget takes out the rows of removed accounts once every bridge has seen that they were removed: to one that finds no
// row at all, the database was set back, and it would have its agents declare the account again.
func (r *Registry) forget(ctx context.Context) error {
	var due []string
	r.mu.Lock()
	for name, since := range r.forgotten {
		if time.Since(since) > forgetAfter {
			due = append(due, name)
		}
	}
	r.mu.Unlock()
	for _, name := range due {
		if err := r.o.Store.DeleteAccount(ctx, name); err != nil {
			return err
		}
		r.mu.Lock()
		delete(r.forgotten, name)
		r.mu.Unlock()
	}
	return nil
}
