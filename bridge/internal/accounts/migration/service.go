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
func isCreatedByWave(row store.DynamicAccount) bool {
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
	OriginOf func(ctx context.Context, account string) (origin string, err error)
	// Groups returns the names of all groups. It may be nil.
	Groups func() []string
	// Survey lists the accounts that Clouddriver has by itself.
	ListClouddriverAccounts func(ctx context.Context) ([]*scan.Account, error)
	// Called tells whether a Clouddriver's plugin calls this bridge, as it does only where the Armory Scale Agent's is
	// off.
	IsPluginActive func() bool
	// Unseal puts a kubeconfig back into Clouddriver's storage, where a reference to the account's own stands.
	RestoreKubeconfig func(ctx context.Context, user, account string) error
	Log               *slog.Logger
}

// Service plans waves, moves accounts and takes them back. It keeps nothing in memory: every bridge's answers are the
// same.
type Service struct{ opts Options }

// New makes a service.
func New(opts Options) *Service { return &Service{opts: opts} }

// Person is who asks.
type User struct {
	Name string
	// May tells which accounts they may change.
	CanChange func(account string) bool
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
	f, err := s.loadFacts(ctx, scope)
	if err != nil {
		return nil, err
	}
	return Plan(f), nil
}

// facts reads what a plan follows from.
func (s *Service) loadFacts(ctx context.Context, scope Scope) (f Facts, err error) {
	f = Facts{
		Scope:          scope,
		Agents:         s.opts.Dynamic.Agents(),
		Servers:        s.opts.Servers,
		StaticAccounts: map[string]string{},
		Released:       map[string]bool{},
		WaveRecords:    map[string]store.WaveAccount{},
	}
	if s.opts.Groups != nil {
		f.Groups = s.opts.Groups()
	}
	if scope.FromClouddriver {
		if f.Scope.Entries, err = s.clouddriverEntries(ctx); err != nil {
			return f, err
		}
	}
	rows, complete := s.opts.Dynamic.List()
	registered, _, registryComplete := s.opts.Registry.List()
	if !complete || !registryComplete {
		return f, dynamic.ErrNotLoaded
	}
	if f.ArmoryAccounts, err = s.opts.Store.ArmoryAccounts(ctx); err != nil {
		return f, err
	}
	if !s.opts.IsPluginActive() {
		if f.ActiveArmoryTables, err = s.opts.Store.ActiveArmoryTables(ctx); err != nil {
			return f, err
		}
	}
	if f.Cached, err = s.opts.Store.CachedAccounts(ctx, s.opts.ApplicationsTable); err != nil {
		return f, err
	}
	records, err := s.opts.Store.HeldWaveAccounts(ctx)
	if err != nil {
		return f, err
	}
	for _, a := range records {
		f.WaveRecords[a.Account] = a
	}
	for _, a := range registered {
		name := a.Declared.GetName()
		f.Names = append(f.Names, name)
		if a.Declared.GetDynamic() == 0 {
			f.StaticAccounts[name] = a.Agent
		}
	}
	for _, row := range rows {
		f.Names = append(f.Names, row.Name)
	}
	for name := range s.opts.Registry.Released() {
		f.Released[name] = true
	}
	f.Dynamic, err = s.loadExisting(ctx, rows, scope.Patterns)
	return f, err
}

// existing opens the kubeconfigs of the dynamic accounts that patterns cover.
func (s *Service) loadExisting(ctx context.Context, rows []store.DynamicAccount,
	patterns []string) (map[string]ExistingAccount, error) {
	found := map[string]ExistingAccount{}
	for _, row := range rows {
		if glob.MatchAny(patterns, row.Name) {
			found[row.Name] = ExistingAccount{Row: row}
		}
	}
	encrypted, _, err := s.opts.Store.Kubeconfigs(ctx, slices.Collect(maps.Keys(found)))
	if err != nil {
		return nil, err
	}
	for name, content := range encrypted {
		e := found[name]
		// One that cannot be opened differs from every other: the plan says that a person has to decide.
		if e.Kubeconfig, err = s.opts.Key.Decrypt(store.KubeconfigSecretPrefix+name, content); err != nil {
			s.opts.Log.Warn("cannot decrypt kubeconfig", "account", name, "error", err)
		}
		found[name] = e
	}
	return found, nil
}

// Apply moves what is ready, as one wave: the one with these patterns that is not taken back, or a new one. It may be
// repeated, and goes on where it was. What is blocked, and what the person may not change, is among the results. left
// is how many accounts are ready and not moved because of the scope's maximum.
func (s *Service) Apply(ctx context.Context, user User, scope Scope) (id uint64, results []Result, remaining int,
	err error) {
	steps, err := s.Plan(ctx, scope)
	if err != nil {
		return 0, nil, 0, err
	}
	id, found, err := s.opts.Store.FindOpenWave(ctx, scope.waveKey())
	if err != nil {
		return 0, nil, 0, err
	}
	migrated := 0
	for _, step := range steps {
		switch {
		case step.Verdict == Blocked:
			results = append(results, Result{Name: step.Name, Reason: step.Problem + ". Fix: " + step.Fix})
			continue
		case step.Verdict == NoChange:
			results = append(results, Result{Name: step.Name, Done: true, Reason: step.Target})
			continue
		case !user.CanChange(step.Name):
			results = append(results,
				Result{Name: step.Name, Reason: "requires the operator role, or the account-manager role for this account"})
			continue
		}
		if scope.MaxAccounts > 0 && migrated == scope.MaxAccounts {
			remaining++
			continue
		}
		if !found && step.intent != intentFinish {
			if id, err = s.opts.Store.CreateWave(ctx, user.Name, scope.waveKey()); err != nil {
				return 0, results, 0, err
			}
			found = true
		}
		if ctx.Err() != nil {
			return id, results, 0, ctx.Err() // whoever asked has gone; what is done is written
		}
		result, err := s.migrateAccount(ctx, user, id, step, scope.Prepare)
		if err != nil {
			return id, results, 0, err
		}
		migrated++
		results = append(results, result)
	}
	return id, results, remaining, nil
}

// move does one step. Its errors are the database's.
func (s *Service) migrateAccount(ctx context.Context, user User, id uint64, step Step, prepare bool) (Result, error) {
	if step.intent == intentFinish {
		return s.finishPrepared(ctx, step)
	}
	record, err := s.opts.Store.ClaimWaveAccount(ctx, store.WaveAccount{
		Wave:     id,
		Account:  step.Name,
		Intent:   step.intent,
		Prepared: prepare,
	})
	if err != nil {
		return Result{}, err
	}
	_, exists := s.opts.Dynamic.Get(step.Name)
	if record.Wave != id {
		return Result{
			Name:   step.Name,
			Done:   record.Revision != 0 && exists,
			Reason: fmt.Sprintf("the account is already part of wave %d, which was started by another command", record.Wave),
		}, nil
	}
	if record.Revision != 0 && !exists { // it was moved and deleted since: all begins anew
		record.Intent, record.Prepared, record.Revision = step.intent, record.Prepared || prepare, 0
		if err := s.opts.Store.PutWaveAccount(ctx, record); err != nil {
			return Result{}, err
		}
	}
	if record.Prepared && !prepare { // by a call that was interrupted
		if _, err := s.opts.Registry.UnreleaseAccount(ctx, step.Name); err != nil {
			return Result{}, err
		}
		record.Prepared = false
	}
	if record.Prepared {
		if err := s.opts.Store.SuspendCaching(ctx, step.Name); err != nil {
			return Result{}, err
		}
	}
	row, err := s.applyIntent(ctx, user, record.Intent, step)
	if ctx.Err() != nil {
		return Result{}, ctx.Err()
	}
	if err != nil {
		// somebody else has brought it, and its caching shall not wait for this wave
		if record.Prepared && errors.Is(err, dynamic.ErrExists) {
			if _, err := s.opts.Registry.UnreleaseAccount(ctx, step.Name); err != nil {
				return Result{}, err
			}
		}
		record.Note = err.Error()
		return Result{Name: step.Name, Reason: err.Error()}, s.opts.Store.PutWaveAccount(ctx, record)
	}
	record.Revision, record.Note = row.Revision, ""
	return Result{Name: step.Name, Done: true}, s.opts.Store.PutWaveAccount(ctx, record)
}

func (s *Service) applyIntent(ctx context.Context, user User, intent string, step Step) (store.DynamicAccount, error) {
	req := dynamic.ChangeRequest{Actor: user.Name, Source: sourceMigration, Origin: step.origin}
	if intent == intentActivate {
		return s.opts.Dynamic.Transition(ctx, req, step.Name, dynamic.Activate, "")
	}
	if step.origin != "" {
		req.Source = scan.SourceAdoption
	} else {
		origin, err := s.opts.OriginOf(ctx, step.Name)
		if err != nil {
			return store.DynamicAccount{}, err
		}
		req.Origin = origin
	}
	row, err := s.opts.Dynamic.Add(ctx, req, step.definition, intent == intentCreate)
	if errors.Is(err, dynamic.ErrExists) {
		// An attempt that was interrupted may have come so far a moment ago, and what is in memory may not have it
		// yet.
		if rows, readErr := s.opts.Store.DynamicAccounts(ctx, []string{step.Name}); readErr == nil && len(rows) == 1 &&
			isCreatedByWave(rows[0]) {
			return rows[0], nil
		}
	}
	return row, err
}

// finish lets the caching of a prepared account begin.
func (s *Service) finishPrepared(ctx context.Context, step Step) (Result, error) {
	name := step.Name
	record, ok, err := s.findWaveRecord(ctx, name)
	if err != nil || !ok {
		return Result{Name: name, Reason: "the account was rolled back concurrently"}, err
	}
	if _, err := s.opts.Registry.UnreleaseAccount(ctx, name); err != nil {
		return Result{}, err
	}
	record.Prepared = false
	return Result{Name: name, Done: true, Reason: step.Target}, s.opts.Store.PutWaveAccount(ctx, record)
}

func (s *Service) findWaveRecord(ctx context.Context, name string) (store.WaveAccount, bool, error) {
	list, err := s.opts.Store.HeldWaveAccounts(ctx)
	if err != nil {
		return store.WaveAccount{}, false, err
	}
	i := slices.IndexFunc(list, func(a store.WaveAccount) bool { return a.Account == name })
	if i < 0 {
		return store.WaveAccount{}, false, nil
	}
	return list[i], true, nil
}
