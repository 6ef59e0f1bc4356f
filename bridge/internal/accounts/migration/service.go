package migration

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/accounts"
	"github.com/fairlead/fairlead/bridge/internal/accounts/dynamic"
	"github.com/fairlead/fairlead/bridge/internal/accounts/scan"
	"github.com/fairlead/fairlead/bridge/internal/identity"
	"github.com/fairlead/fairlead/bridge/internal/store"
	"github.com/fairlead/fairlead/internal/glob"
)

// sourceMigration is where dynamic accounts say that they come from if the Armory Scale Agent had them.
// scan.SourceAdoption says that Clouddriver had.
const sourceMigration = "migration"

// byWave tells whether a wave made a dynamic account.
func byWave(row store.DynamicAccount) bool {
	return row.Source == sourceMigration || row.Source == scan.SourceAdoption
}

// Registry is what the service needs of accounts.Registry.
type Registry interface {
	List() (all []accounts.Account, revision string, complete bool)
	Released() map[string]time.Time
	UnreleaseAccount(ctx context.Context, name string) (found bool, err error)
}

// Options is what a Service is made of.
type Options struct {
	Store    *store.Store
	Registry Registry
	Dynamic  *dynamic.Service
	Key      *identity.Keyring
	// Servers are the API servers that kubeconfigs may name, as for dynamic.Narrow.
	Servers []string
	// ApplicationsTable is Clouddriver's table of applications, where the accounts show that it polls.
	ApplicationsTable string
	// Follows is the origin (store.Dynamic) of an account that Clouddriver has stored as well, where a scan looks for
	// it; "": it follows nothing.
	Follows func(ctx context.Context, account string) (origin string, err error)
	// Groups returns the names of all groups. It may be nil.
	Groups func() []string
	// Survey lists the accounts that Clouddriver has by itself.
	Survey func(ctx context.Context) ([]*scan.Account, error)
	// Called tells whether a Clouddriver's plugin calls this bridge, as it does only where the Armory Scale Agent's is
	// off.
	Called func() bool
	// Unseal puts a kubeconfig back into Clouddriver's storage, where a reference to the account's own stands.
	Unseal func(ctx context.Context, who, account string) error
	Log    *slog.Logger
}

// Service plans waves, moves accounts and takes them back. It keeps nothing in memory: every bridge's answers are the
// same.
type Service struct{ o Options }

// New makes a service.
func New(o Options) *Service { return &Service{o: o} }

// Person is who asks.
type Person struct {
	Name string
	// May tells which accounts they may change.
	May func(account string) bool
}

// Result is what became of one account. Done: it is as was wanted.
type Result struct {
	Name string
	Done bool
	// Reason says why not, or what else there is to know.
	Reason string
}

// Plan says what becomes of the accounts that the scope's patterns cover.
func (s *Service) Plan(ctx context.Context, scope Scope) ([]Step, error) {
	f, err := s.facts(ctx, scope)
	if err != nil {
		return nil, err
	}
	return Plan(f), nil
}

// facts reads what a plan follows from.
func (s *Service) facts(ctx context.Context, scope Scope) (f Facts, err error) {
	f = Facts{
		Scope:    scope,
		Agents:   s.o.Dynamic.Agents(),
		Servers:  s.o.Servers,
		Own:      map[string]string{},
		Released: map[string]bool{},
		Held:     map[string]store.WaveAccount{},
	}
	if s.o.Groups != nil {
		f.Groups = s.o.Groups()
	}
	if scope.Clouddriver {
		if f.Scope.Entries, err = s.clouddrivers(ctx); err != nil {
			return f, err
		}
	}
	rows, complete := s.o.Dynamic.List()
	known, _, read := s.o.Registry.List()
	if !complete || !read {
		return f, dynamic.ErrNotLoaded
	}
	if f.Old, err = s.o.Store.ArmoryAccounts(ctx); err != nil {
		return f, err
	}
	if !s.o.Called() {
		if f.Running, err = s.o.Store.ActiveArmoryTables(ctx); err != nil {
			return f, err
		}
	}
	if f.Cached, err = s.o.Store.CachedAccounts(ctx, s.o.ApplicationsTable); err != nil {
		return f, err
	}
	held, err := s.o.Store.HeldWaveAccounts(ctx)
	if err != nil {
		return f, err
	}
	for _, a := range held {
		f.Held[a.Account] = a
	}
	for _, a := range known {
		name := a.Declared.GetName()
		f.Names = append(f.Names, name)
		if a.Declared.GetDynamic() == 0 {
			f.Own[name] = a.Agent
		}
	}
	for _, row := range rows {
		f.Names = append(f.Names, row.Name)
	}
	for name := range s.o.Registry.Released() {
		f.Released[name] = true
	}
	f.Dynamic, err = s.existing(ctx, rows, scope.Patterns)
	return f, err
}

// existing opens the kubeconfigs of the dynamic accounts that patterns cover.
func (s *Service) existing(ctx context.Context, rows []store.DynamicAccount, patterns []string) (map[string]Existing,
	error) {
	found := map[string]Existing{}
	for _, row := range rows {
		if glob.MatchAny(patterns, row.Name) {
			found[row.Name] = Existing{Row: row}
		}
	}
	sealed, _, err := s.o.Store.Kubeconfigs(ctx, slices.Collect(maps.Keys(found)))
	if err != nil {
		return nil, err
	}
	for name, content := range sealed {
		e := found[name]
		// One that cannot be opened differs from every other: the plan says that a person has to decide.
		if e.Kubeconfig, err = s.o.Key.Decrypt(store.KubeconfigSecretPrefix+name, content); err != nil {
			s.o.Log.Warn("cannot decrypt kubeconfig", "account", name, "error", err)
		}
		found[name] = e
	}
	return found, nil
}

// Apply moves what is ready, as one wave: the one with these patterns that is not taken back, or a new one. It may be
// repeated, and goes on where it was. What is blocked, and what the person may not change, is among the results. left
// is how many accounts are ready and not moved because of the scope's maximum.
func (s *Service) Apply(ctx context.Context, who Person, scope Scope) (id uint64, results []Result, left int,
	err error) {
	steps, err := s.Plan(ctx, scope)
	if err != nil {
		return 0, nil, 0, err
	}
	id, found, err := s.o.Store.FindOpenWave(ctx, scope.label())
	if err != nil {
		return 0, nil, 0, err
	}
	moved := 0
	for _, step := range steps {
		switch {
		case step.Verdict == Blocked:
			results = append(results, Result{Name: step.Name, Reason: step.Problem + ". Fix: " + step.Fix})
			continue
		case step.Verdict == Here:
			results = append(results, Result{Name: step.Name, Done: true, Reason: step.Becomes})
			continue
		case !who.May(step.Name):
			results = append(results,
				Result{Name: step.Name, Reason: "requires the operator role, or the account-manager role for this account"})
			continue
		}
		if scope.Maximum > 0 && moved == scope.Maximum {
			left++
			continue
		}
		if !found && step.intent != intentFinish {
			if id, err = s.o.Store.CreateWave(ctx, who.Name, scope.label()); err != nil {
				return 0, results, 0, err
			}
			found = true
		}
		if ctx.Err() != nil {
			return id, results, 0, ctx.Err() // whoever asked has gone; what is done is written
		}
		result, err := s.move(ctx, who, id, step, scope.Prepare)
		if err != nil {
			return id, results, 0, err
		}
		moved++
		results = append(results, result)
	}
	return id, results, left, nil
}

// move does one step. Its errors are the database's.
func (s *Service) move(ctx context.Context, who Person, id uint64, step Step, prepare bool) (Result, error) {
	if step.intent == intentFinish {
		return s.finish(ctx, step)
	}
	held, err := s.o.Store.ClaimWaveAccount(ctx, store.WaveAccount{
		Wave:     id,
		Account:  step.Name,
		Intent:   step.intent,
		Prepared: prepare,
	})
	if err != nil {
		return Result{}, err
	}
	_, here := s.o.Dynamic.Get(step.Name)
	if held.Wave != id {
		return Result{
			Name:   step.Name,
			Done:   held.Revision != 0 && here,
			Reason: fmt.Sprintf("the account is already part of wave %d, which was started by another command", held.Wave),
		}, nil
	}
	if held.Revision != 0 && !here { // it was moved and deleted since: all begins anew
		held.Intent, held.Prepared, held.Revision = step.intent, held.Prepared || prepare, 0
		if err := s.o.Store.PutWaveAccount(ctx, held); err != nil {
			return Result{}, err
		}
	}
	if held.Prepared && !prepare { // by a call that was interrupted
		if _, err := s.o.Registry.UnreleaseAccount(ctx, step.Name); err != nil {
			return Result{}, err
		}
		held.Prepared = false
	}
	if held.Prepared {
		if err := s.o.Store.SuspendCaching(ctx, step.Name); err != nil {
			return Result{}, err
		}
	}
	row, err := s.do(ctx, who, held.Intent, step)
	if ctx.Err() != nil {
		return Result{}, ctx.Err()
	}
	if err != nil {
		// somebody else has brought it, and its caching shall not wait for this wave
		if held.Prepared && errors.Is(err, dynamic.ErrExists) {
			if _, err := s.o.Registry.UnreleaseAccount(ctx, step.Name); err != nil {
				return Result{}, err
			}
		}
		held.Note = err.Error()
		return Result{Name: step.Name, Reason: err.Error()}, s.o.Store.PutWaveAccount(ctx, held)
	}
	held.Revision, held.Note = row.Revision, ""
	return Result{Name: step.Name, Done: true}, s.o.Store.PutWaveAccount(ctx, held)
}

func (s *Service) do(ctx context.Context, who Person, intent string, step Step) (store.DynamicAccount, error) {
	w := dynamic.ChangeRequest{Actor: who.Name, Source: sourceMigration, Origin: step.origin}
	if intent == intentActivate {
		return s.o.Dynamic.Transition(ctx, w, step.Name, dynamic.Activate, "")
	}
	if step.origin != "" {
		w.Source = scan.SourceAdoption
	} else {
		origin, err := s.o.Follows(ctx, step.Name)
		if err != nil {
			return store.DynamicAccount{}, err
		}
		w.Origin = origin
	}
	row, err := s.o.Dynamic.Add(ctx, w, step.definition, intent == intentCreate)
	if errors.Is(err, dynamic.ErrExists) {
		// An attempt that was interrupted may have come so far a moment ago, and what is in memory may not have it
		// yet.
		if here, failed := s.o.Store.DynamicAccounts(ctx, []string{step.Name}); failed == nil && len(here) == 1 &&
			byWave(here[0]) {
			return here[0], nil
		}
	}
	return row, err
}

// finish lets the caching of a prepared account begin.
func (s *Service) finish(ctx context.Context, step Step) (Result, error) {
	name := step.Name
	held, is, err := s.held(ctx, name)
	if err != nil || !is {
		return Result{Name: name, Reason: "the account was rolled back concurrently"}, err
	}
	if _, err := s.o.Registry.UnreleaseAccount(ctx, name); err != nil {
		return Result{}, err
	}
	held.Prepared = false
	return Result{Name: name, Done: true, Reason: step.Becomes}, s.o.Store.PutWaveAccount(ctx, held)
}

func (s *Service) held(ctx context.Context, name string) (store.WaveAccount, bool, error) {
	list, err := s.o.Store.HeldWaveAccounts(ctx)
	if err != nil {
		return store.WaveAccount{}, false, err
	}
	i := slices.IndexFunc(list, func(a store.WaveAccount) bool { return a.Account == name })
	if i < 0 {
		return store.WaveAccount{}, false, nil
	}
	return list[i], true, nil
}
