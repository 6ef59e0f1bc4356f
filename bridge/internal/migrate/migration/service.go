package migration

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/core/accounts"
	"github.com/fairlead/fairlead/bridge/internal/core/accounts/builtin"
	"github.com/fairlead/fairlead/bridge/internal/core/accounts/decision"
	"github.com/fairlead/fairlead/bridge/internal/core/accounts/dynamic"
	"github.com/fairlead/fairlead/bridge/internal/core/identity"
	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/bridge/internal/migrate/handover"
	"github.com/fairlead/fairlead/bridge/internal/migrate/scan"
	"github.com/fairlead/fairlead/internal/glob"
	"github.com/fairlead/fairlead/internal/reasoncode"
)

// sourceMigration is the source of dynamic accounts that were migrated from the Armory Scale Agent. Accounts from
// Clouddriver have scan.SourceAdoption.
const sourceMigration = builtin.SourceMigration

// isCreatedByWave reports whether a wave created the dynamic account.
func isCreatedByWave(row store.DynamicAccount) bool {
	return row.Source == sourceMigration || row.Source == scan.SourceAdoption
}

// Registry is the part of accounts.Registry that a Service uses.
type Registry interface {
	List() (all []accounts.Account, revision string, complete bool)
	ReturnedAccounts() map[string]time.Time
	IsReturned(name string) bool
	HasSwitched(name string) bool
	ReturnOutcome(name string) store.ReturnOutcome
	FirstPoll(name string) builtin.PollStatus
	AwaitFirstPoll(ctx context.Context, name string) error
	ResumeAccount(ctx context.Context, name string) (found bool, err error)
	BuiltIn() *builtin.Index
	Decide(ctx context.Context, declaration decision.Declaration) (decision.Verdict, error)
}

// Options configures a Service.
type Options struct {
	Store           *store.Store
	Registry        Registry
	DynamicAccounts *dynamic.Service
	Handover        *handover.Service
	Keyring         *identity.Keyring
	// AllowedServers lists the API servers that kubeconfigs may use. See dynamic.MinifyKubeconfig.
	AllowedServers []string
	// Polling is set in polling mode, in which the bridge does not read ApplicationsTable and ClustersTable.
	Polling bool
	// ApplicationsTable is Clouddriver's application table, which is used to find the accounts that Clouddriver polls.
	ApplicationsTable string
	// ClustersTable is Clouddriver's cluster table, which identifies the polled accounts that have long names.
	ClustersTable string
	// OriginOf returns the origin (see scan.ListedAccount) of an account that Clouddriver also stores and that a scan
	// selects. It returns "" for any other account.
	OriginOf func(ctx context.Context, account string) (origin string, err error)
	// ListClouddriverAccounts lists Clouddriver's own accounts.
	ListClouddriverAccounts func(ctx context.Context) ([]*scan.Account, error)
	// IsPluginActive reports whether the Clouddriver plugin calls this bridge, which it does only if the Armory Scale
	// Agent plugin is disabled.
	IsPluginActive func() bool
	// RestoreKubeconfig writes an account's kubeconfig back to Clouddriver's storage, if it was replaced by a
	// reference.
	RestoreKubeconfig func(ctx context.Context, user, account string) error
	Log               *slog.Logger
}

// Service plans, applies and rolls back waves. Its state is in the database, so every bridge returns the same results.
type Service struct {
	opts Options
	// switchSlot has an element while Clouddriver switches a batch of a rollback to the built-in accounts.
	switchSlot chan struct{}
}

// New returns a Service.
func New(opts Options) *Service { return &Service{opts: opts, switchSlot: make(chan struct{}, 1)} }

// User is the caller of a migration or a rollback.
type User struct {
	Name       string
	IsOperator bool
	// CanChange reports whether the user has permission to change an account.
	CanChange func(account string) bool
	// ManagerPatterns are the account patterns of a user who is not an operator.
	ManagerPatterns []string
}

// Result is the outcome of a migration or rollback for one account. Succeeded is true if the account reached the
// requested state.
type Result struct {
	Name      string
	Succeeded bool
	// Reason explains a failure, or adds detail to a success.
	Reason string
	// ReasonCode is empty for a success.
	ReasonCode reasoncode.Code
}

const permissionDeniedReason = "requires the operator role, or the account-manager role for this account"

func failedResult(name string, code reasoncode.Code, reason string) Result {
	return Result{Name: name, Reason: reason, ReasonCode: code}
}

// Plan returns a step for every account that matches the scope's patterns.
func (s *Service) Plan(ctx context.Context, scope Scope) ([]Step, error) {
	f, err := s.loadPlanInput(ctx, scope)
	if err != nil {
		return nil, err
	}
	steps := Plan(f)
	for i, step := range steps {
		reason, err := s.checkNewName(ctx, step)
		if err != nil {
			return nil, err
		}
		if reason != "" {
			steps[i] = step.markBlocked(reasoncode.NameConflict, reason, "resolve the conflict, and try again")
		}
	}
	return steps, nil
}

// checkNewName returns the reason why the dynamic account that a step would create could not use its name, or "".
func (s *Service) checkNewName(ctx context.Context, step Step) (reason string, err error) {
	if _, exists := s.opts.DynamicAccounts.Get(step.Name); exists {
		return "", nil // An interrupted wave has created it.
	}
	if step.Status == Blocked { // If a group has the name, fixing any other problem would not help.
		verdict, err := s.opts.Registry.Decide(ctx, decision.Declaration{Source: decision.FromBuiltIn, Name: step.Name})
		if verdict.Rule != decision.RuleGroupName {
			return "", err
		}
		return verdict.Reason, nil
	}
	if step.intent != intentCreate && step.intent != intentStoreInactive {
		return "", nil
	}
	req := dynamic.ChangeRequest{Source: step.source(), Origin: step.origin}
	return s.opts.DynamicAccounts.CheckNewName(ctx, req, step.definition)
}

// source returns the source of the dynamic account that the step creates.
func (s Step) source() string {
	if s.origin != "" {
		return scan.SourceAdoption
	}
	return sourceMigration
}

// loadPlanInput reads the inputs of a plan.
func (s *Service) loadPlanInput(ctx context.Context, scope Scope) (f PlanInput, err error) {
	f = PlanInput{
		Scope:                scope,
		Agents:               s.opts.DynamicAccounts.Agents(),
		AllowedServers:       s.opts.AllowedServers,
		AgentByStaticAccount: map[string]string{},
		ReturnedAccounts:     map[string]bool{},
		WaveRecords:          map[string]store.WaveAccount{},
	}
	if scope.FromClouddriver {
		if f.Scope.Entries, err = s.clouddriverEntries(ctx, scope); err != nil {
			return f, err
		}
		f.WaitingAgents = s.opts.Handover.WaitingAgents()
	}
	rows, complete := s.opts.DynamicAccounts.List()
	registered, _, registryComplete := s.opts.Registry.List()
	if !complete || !registryComplete {
		return f, dynamic.ErrNotLoaded
	}
	if f.ArmoryAccounts, err = s.opts.Store.ArmoryAccounts(ctx); err != nil {
		return f, err
	}
	f.IsPluginActive = s.opts.IsPluginActive()
	if !f.IsPluginActive {
		f.MayMissArmoryWrites = len(f.ArmoryAccounts) > 0 && !s.opts.Store.RecordsWriteTimes()
		if f.ActiveArmoryTables, err = s.opts.Store.ActiveArmoryTables(ctx); err != nil {
			return f, err
		}
	}
	if !s.opts.Polling {
		f.CachedAccounts, err = s.opts.Store.CachedAccounts(ctx, s.opts.ApplicationsTable, s.opts.ClustersTable)
		if err != nil {
			return f, err
		}
	}
	records, err := s.opts.Store.ActiveWaveAccounts(ctx)
	if err != nil {
		return f, err
	}
	for _, a := range records {
		f.WaveRecords[a.Account] = a
	}
	for _, a := range registered {
		name := a.Declaration.GetName()
		f.FairleadAccountNames = append(f.FairleadAccountNames, name)
		if a.Declaration.GetDynamic() == 0 {
			f.AgentByStaticAccount[name] = a.DeclaringAgent
		}
	}
	for _, row := range rows {
		f.FairleadAccountNames = append(f.FairleadAccountNames, row.Name)
	}
	for name := range s.opts.Registry.ReturnedAccounts() {
		f.ReturnedAccounts[name] = true
	}
	f.DynamicAccounts, err = s.loadExistingAccounts(ctx, rows, scope.Patterns)
	return f, err
}

// loadExistingAccounts returns the dynamic accounts that match patterns, with their decrypted kubeconfigs.
func (s *Service) loadExistingAccounts(ctx context.Context, rows []store.DynamicAccount,
	patterns []string) (map[string]ExistingAccount, error) {
	found := map[string]ExistingAccount{}
	for _, row := range rows {
		if glob.MatchAny(patterns, row.Name) {
			found[row.Name] = ExistingAccount{Row: row}
		}
	}
	encrypted, _, err := s.opts.Store.EncryptedKubeconfigs(ctx, slices.Collect(maps.Keys(found)))
	if err != nil {
		return nil, err
	}
	for name, content := range encrypted {
		e := found[name]
		// If a kubeconfig cannot be decrypted, leave it empty. The plan then sees a different kubeconfig than the one
		// to migrate, and leaves the decision to the user.
		if e.Kubeconfig, err = s.opts.Keyring.Decrypt(store.KubeconfigSecretPrefix+name, content); err != nil {
			s.opts.Log.Warn("cannot decrypt kubeconfig", "account", name, "error", err)
		}
		found[name] = e
	}
	return found, nil
}

// Apply migrates the ready accounts as one wave. It continues the open wave with the same patterns, or creates a new
// wave, so it is safe to repeat.
//
// The results include blocked accounts and accounts that the user may not change. remaining is the number of ready
// accounts that were skipped because of Scope.MaxAccounts.
func (s *Service) Apply(ctx context.Context, user User, scope Scope) (id uint64, results []Result, remaining int,
	err error) {
	steps, err := s.Plan(ctx, scope)
	if err != nil {
		return 0, nil, 0, err
	}
	if err := s.Compare(ctx, user, scope, steps); err != nil {
		return 0, nil, 0, err
	}
	id, found, err := s.opts.Store.FindOpenWave(ctx, scope.waveKey())
	if err != nil {
		return 0, nil, 0, err
	}
	migrated := 0
	for _, step := range steps {
		switch {
		case step.Status == Blocked:
			results = append(results, failedResult(step.Name, step.ProblemCode, step.Problem+". Fix: "+step.Fix))
			continue
		case step.Status == NoChange:
			results = append(results, Result{Name: step.Name, Succeeded: true, Reason: step.TargetState})
			continue
		case !user.CanChange(step.Name):
			results = append(results, failedResult(step.Name, reasoncode.PermissionDenied, permissionDeniedReason))
			continue
		}
		if scope.MaxAccounts > 0 && migrated == scope.MaxAccounts {
			remaining++
			continue
		}
		if !found && step.intent != intentStartCaching {
			if id, err = s.opts.Store.CreateWave(ctx, user.Name, scope.waveKey()); err != nil {
				return 0, results, 0, err
			}
			found = true
		}
		if ctx.Err() != nil {
			// The request was canceled. The accounts migrated so far are already recorded.
			return id, results, 0, ctx.Err()
		}
		result, err := s.migrateAccount(ctx, user, id, step, scope.PrepareOnly)
		if err != nil {
			return id, results, 0, err
		}
		migrated++
		results = append(results, result)
	}
	return id, results, remaining, nil
}

// migrateAccount runs one step. It returns an error only if the database fails or ctx is done.
func (s *Service) migrateAccount(ctx context.Context, user User, id uint64, step Step, prepare bool) (Result, error) {
	if step.Comparison != nil {
		if err := s.opts.Handover.AuditApproved(ctx, user.Name, step.Name, step.Comparison); err != nil {
			return Result{}, err
		}
	}
	if step.intent == intentReplace {
		return s.replaceAccount(ctx, user, id, step)
	}
	if step.intent == intentStartCaching {
		return s.startCaching(ctx, step)
	}
	record, err := s.opts.Store.AddWaveAccount(ctx, store.WaveAccount{
		WaveID:           id,
		Account:          step.Name,
		PlannedAction:    step.intent,
		CachingSuspended: prepare,
	})
	if err != nil {
		return Result{}, err
	}
	_, exists := s.opts.DynamicAccounts.Get(step.Name)
	if record.WaveID != id {
		reason := fmt.Sprintf("the account is already part of wave %d, which was started by another command",
			record.WaveID)
		if record.Revision != 0 && exists {
			return Result{Name: step.Name, Succeeded: true, Reason: reason}, nil
		}
		return failedResult(step.Name, reasoncode.ConcurrentChange, reason), nil
	}
	if record.Revision != 0 && !exists { // The account was migrated and then deleted, so start over.
		record.PlannedAction, record.CachingSuspended, record.Revision = step.intent, record.CachingSuspended ||
			prepare, 0
		if err := s.opts.Store.PutWaveAccount(ctx, record); err != nil {
			return Result{}, err
		}
	}
	// An earlier, interrupted call suspended caching, but this call must start it.
	if record.CachingSuspended && !prepare {
		if _, err := s.opts.Registry.ResumeAccount(ctx, step.Name); err != nil {
			return Result{}, err
		}
		record.CachingSuspended = false
	}
	if record.CachingSuspended {
		if err := s.opts.Store.SuspendCaching(ctx, step.Name); err != nil {
			return Result{}, err
		}
	}
	row, err := s.applyIntent(ctx, user, record.PlannedAction, step)
	if ctx.Err() != nil {
		return Result{}, ctx.Err()
	}
	if err != nil {
		// Someone else created the account, so its caching must not wait for this wave.
		if record.CachingSuspended && errors.Is(err, dynamic.ErrExists) {
			if _, err := s.opts.Registry.ResumeAccount(ctx, step.Name); err != nil {
				return Result{}, err
			}
		}
		record.StatusMessage = err.Error()
		return failedResult(step.Name, cmp.Or(reasoncode.FromError(err), reasoncode.Failed), err.Error()),
			s.opts.Store.PutWaveAccount(ctx, record)
	}
	record.Revision, record.StatusMessage = row.Revision, ""
	return Result{Name: step.Name, Succeeded: true}, s.opts.Store.PutWaveAccount(ctx, record)
}

func (s *Service) applyIntent(ctx context.Context, user User, intent string, step Step) (store.DynamicAccount, error) {
	req := dynamic.ChangeRequest{Actor: user.Name, Manager: user.ManagerPatterns, Source: step.source(),
		Origin: step.origin}
	if step.Comparison != nil {
		req.Placement = step.Comparison.Placement
	}
	if intent == intentActivate {
		return s.opts.DynamicAccounts.Transition(ctx, req, step.Name, dynamic.Activate, "")
	}
	if step.origin == "" {
		origin, err := s.opts.OriginOf(ctx, step.Name)
		if err != nil {
			return store.DynamicAccount{}, err
		}
		req.Origin = origin
	}
	row, err := s.opts.DynamicAccounts.Add(ctx, req, step.definition, intent == intentCreate)
	if errors.Is(err, dynamic.ErrExists) {
		// An interrupted attempt may have just created the account, and the in-memory copy may not have it yet.
		if rows, readErr := s.opts.Store.DynamicAccounts(ctx, []string{step.Name}); readErr == nil && len(rows) == 1 &&
			isCreatedByWave(rows[0]) {
			return rows[0], nil
		}
	}
	return row, err
}

// startCaching starts caching for an account that was migrated with Scope.Prepare.
func (s *Service) startCaching(ctx context.Context, step Step) (Result, error) {
	name := step.Name
	record, ok, err := s.findWaveRecord(ctx, name)
	if err != nil || !ok {
		return failedResult(name, reasoncode.ConcurrentChange, "the account was rolled back concurrently"), err
	}
	if _, err := s.opts.Registry.ResumeAccount(ctx, name); err != nil {
		return Result{}, err
	}
	record.CachingSuspended = false
	return Result{Name: name, Succeeded: true, Reason: step.TargetState}, s.opts.Store.PutWaveAccount(ctx, record)
}

func (s *Service) findWaveRecord(ctx context.Context, name string) (store.WaveAccount, bool, error) {
	list, err := s.opts.Store.ActiveWaveAccounts(ctx)
	if err != nil {
		return store.WaveAccount{}, false, err
	}
	i := slices.IndexFunc(list, func(a store.WaveAccount) bool { return a.Account == name })
	if i < 0 {
		return store.WaveAccount{}, false, nil
	}
	return list[i], true, nil
}
