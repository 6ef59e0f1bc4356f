package migration

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/core/accounts"
	"github.com/fairlead/fairlead/bridge/internal/core/accounts/builtin"
	"github.com/fairlead/fairlead/bridge/internal/core/accounts/dynamic"
	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/bridge/internal/migrate/scan"
	"github.com/fairlead/fairlead/internal/glob"
	"github.com/fairlead/fairlead/internal/reasoncode"
)

// rollbackTimeout limits how long a rollback waits for accounts to be removed from Clouddriver. After that, the removal
// continues in the background, and the rollback must be run again.
const rollbackTimeout = 90 * time.Second

// RollbackRequest selects the accounts to roll back.
type RollbackRequest struct {
	// WaveID limits the rollback to one wave unless it is zero, and Patterns limit it to matching names.
	WaveID   uint64
	Patterns []string
	// Force includes the accounts that were modified after their migration.
	Force bool
	// Approved lists the subjects of the differences that do not block an account.
	Approved []string
}

func (r RollbackRequest) excludes(a store.WaveAccount) bool {
	if r.WaveID != 0 && a.WaveID != r.WaveID {
		return true
	}
	return len(r.Patterns) > 0 && !glob.MatchAny(r.Patterns, a.Account)
}

// rollback is the state of one call of Rollback.
type rollback struct {
	RollbackRequest

	user User
	// results has an entry for each of the accounts.
	accounts  []store.WaveAccount
	results   []Result
	rows      map[string]store.DynamicAccount
	adoptions map[uint64]bool
}

// Rollback undoes the migration of accounts. It is idempotent.
func (s *Service) Rollback(ctx context.Context, user User, request RollbackRequest) ([]Result, error) {
	if _, complete := s.opts.DynamicAccounts.List(); !complete {
		return nil, dynamic.ErrNotLoaded // Without this check, accounts that are not loaded yet would look deleted.
	}
	list, err := s.opts.Store.ActiveWaveAccounts(ctx)
	if err != nil {
		return nil, err
	}
	list = slices.DeleteFunc(list, request.excludes)

	r := &rollback{RollbackRequest: request, user: user, accounts: list, results: make([]Result, len(list))}
	if r.rows, err = s.loadDynamicAccounts(ctx, list); err != nil {
		return nil, err
	}
	if r.adoptions, err = s.findAdoptions(ctx, list); err != nil {
		return nil, err
	}
	for i, a := range list {
		if !user.CanChange(a.Account) {
			r.results[i] = failedResult(a.Account, reasoncode.PermissionDenied, permissionDeniedReason)
		}
	}
	batches := splitIntoRollbackBatches(list, r.rows)
	errs := make([]error, len(batches))
	var running sync.WaitGroup
	for i, batch := range batches {
		running.Go(func() { errs[i] = s.rollbackBatch(ctx, r, batch) })
	}
	running.Wait()
	if err := cmp.Or(errs...); err != nil {
		return nil, err
	}
	return r.results, ctx.Err()
}

// RollbackBatchSize is how many of Clouddriver's own accounts a rollback hands back to Clouddriver at a time.
// Clouddriver builds the credentials of these accounts one by one. Until it has built an account's credentials, that
// account's cache is not updated.
const RollbackBatchSize = 15

// splitIntoRollbackBatches splits list into batches. Each batch holds indexes into list.
func splitIntoRollbackBatches(list []store.WaveAccount, rows map[string]store.DynamicAccount) [][]int {
	var others, adopted []int
	for i, a := range list {
		if rows[a.Account].Source == scan.SourceAdoption || a.PlannedAction == intentReplace {
			adopted = append(adopted, i)
		} else {
			others = append(others, i)
		}
	}
	batches := slices.Collect(slices.Chunk(adopted, RollbackBatchSize))
	if len(others) > 0 {
		batches = append(batches, others)
	}
	return batches
}

// rollbackBatch rolls back the accounts at the indexes in batch, and stores their results.
func (s *Service) rollbackBatch(ctx context.Context, r *rollback, batch []int) (err error) {
	releaseSlot, err := s.acquireSwitchSlot(ctx, r, batch)
	if err != nil {
		return err
	}
	defer releaseSlot()
	r.forEachRemaining(batch, func(a store.WaveAccount) error { return s.checkReturn(ctx, r, a) })

	var removing []string
	var started []store.WaveAccount
	for _, i := range batch {
		if r.results[i].Reason != "" {
			continue
		}
		if ctx.Err() != nil {
			return ctx.Err()
		}
		a := r.accounts[i]
		if r.results[i], err = s.startRollback(ctx, r.user, a, r.rows, r.Force); err != nil {
			return err
		}
		if r.results[i].Reason == "" {
			removing = append(removing, a.Account)
			started = append(started, a)
		}
	}

	// The next batch switches while this one waits for its tasks and its first polls.
	waitCtx, cancel := context.WithTimeout(ctx, rollbackTimeout)
	var watcher sync.WaitGroup
	defer watcher.Wait()
	defer cancel()
	watcher.Go(func() {
		s.awaitSwitch(waitCtx, removing)
		releaseSlot()
	})
	r.forEachRemaining(batch, func(a store.WaveAccount) error {
		s.opts.DynamicAccounts.WaitUntilStable(waitCtx, []string{a.Account})
		return s.awaitReturn(ctx, r, a)
	})

	current, err := s.loadDynamicAccounts(ctx, started)
	if err != nil {
		return err
	}
	for _, i := range batch {
		if r.results[i].Reason != "" {
			continue
		}
		if r.results[i], err = s.finishRollback(ctx, r.user, r.accounts[i], current); err != nil {
			return err
		}
	}
	return nil
}

// loadDynamicAccounts reads the dynamic accounts for list from the database, because another bridge may have just
// changed them.
func (s *Service) loadDynamicAccounts(ctx context.Context, list []store.WaveAccount) (map[string]store.DynamicAccount,
	error) {
	names := make([]string, 0, len(list))
	for _, a := range list {
		names = append(names, a.Account)
	}
	found, err := s.opts.Store.DynamicAccounts(ctx, names)
	if err != nil {
		return nil, err
	}
	rows := make(map[string]store.DynamicAccount, len(found))
	for _, row := range found {
		rows[row.Name] = row
	}
	return rows, nil
}

// startRollback starts to undo the migration of an account. It returns a failure if the account cannot be rolled back.
func (s *Service) startRollback(ctx context.Context, user User, a store.WaveAccount,
	rows map[string]store.DynamicAccount, force bool) (failure Result, err error) {
	row, exists := rows[a.Account]
	switch {
	case !exists:
		return Result{}, nil
	case a.Revision == 0 && a.PlannedAction != intentActivate && !isCreatedByWave(row):
		return Result{}, nil // Someone else created the account before the wave reached it.
	case row.Source == scan.SourceAdoption:
		// Changes to an adopted account, such as a rotated secret, come from Clouddriver, so a rollback loses nothing.
	case a.Revision != 0 && a.Revision != row.Revision && !force:
		return failedResult(a.Account, reasoncode.ConcurrentChange, fmt.Sprintf(
			"the account was modified after the migration (source: %s); run \"fairlead audit list\" to see who changed it, or pass --force to roll back anyway", row.Source)), nil
	}
	if err := s.opts.RestoreKubeconfig(ctx, user.Name, a.Account); err != nil {
		return failedResult(a.Account, reasoncode.NotRestorable, fmt.Sprintf(
			"cannot restore the kubeconfig that Clouddriver's stored account references: %v", err)), nil
	}
	kind := dynamic.Delete
	if a.PlannedAction == intentActivate {
		kind = dynamic.Deactivate
	}
	switch _, err = s.opts.DynamicAccounts.Transition(ctx, dynamic.ChangeRequest{Actor: user.Name}, a.Account, kind,
		""); {
	case errors.Is(err, dynamic.ErrNotFound):
		return Result{}, nil
	case errors.Is(err, dynamic.ErrInvalidState):
		return failedResult(a.Account, reasoncode.Blocked, err.Error()), nil
	}
	return Result{}, err
}

// finishRollback records the rollback of an account, if the account is back in its state from before the wave.
func (s *Service) finishRollback(ctx context.Context, user User, a store.WaveAccount,
	rows map[string]store.DynamicAccount) (
	Result, error) {
	row, exists := rows[a.Account]
	foreign := a.Revision == 0 && a.PlannedAction != intentActivate && !isCreatedByWave(row)
	if exists && !foreign && (a.PlannedAction != intentActivate || row.State != string(dynamic.Inactive)) {
		return failedResult(a.Account, reasoncode.Terminating, "the account is still being removed ("+row.State+
			"); run the rollback again"), nil
	}
	firstPoll := s.opts.Registry.FirstPoll(a.Account)
	if firstPoll == builtin.PollPending { // The removal ended after rollbackTimeout.
		return failedResult(a.Account, reasoncode.Terminating,
			"Clouddriver has not polled the account yet; run the rollback again"), nil
	}
	if a.CachingSuspended {
		if _, err := s.opts.Registry.ResumeAccount(ctx, a.Account); err != nil {
			return Result{}, err
		}
	}
	a.InWave, a.CachingSuspended, a.StatusMessage = false, false, "rolled back by "+user.Name
	result := Result{Name: a.Account, Succeeded: true}
	result.Reason = accounts.DescribeFirstPoll(firstPoll)
	if s.opts.Registry.ReturnOutcome(a.Account) == store.ReturnUnconfirmed {
		result.Reason = builtin.ErrCannotConfirm.Error()
	}
	return result, s.opts.Store.PutWaveAccount(ctx, a)
}

// WaveStatus is a wave with the current state of its accounts.
type WaveStatus struct {
	store.MigrationWave

	Accounts []AccountStatus
}

// AccountStatus is an account in a wave. State, Reason and Placement come from the dynamic account. They are empty if
// the dynamic account does not exist or the migration was rolled back.
type AccountStatus struct {
	store.WaveAccount

	State, Reason, Placement string
	ReasonCode               reasoncode.Code
	// Unconfirmed is set by Service.Confirm.
	Unconfirmed string
}

// ListWaves returns the waves with the given IDs, newest first. If ids is empty, it returns the most recent waves, up
// to limit.
func (s *Service) ListWaves(ctx context.Context, ids []uint64, limit int) ([]WaveStatus, error) {
	waves, accounts, err := s.opts.Store.MigrationWaves(ctx, ids, limit)
	if err != nil {
		return nil, err
	}
	var list []WaveStatus
	rows, err := s.loadDynamicAccounts(ctx, slices.Concat(slices.Collect(maps.Values(accounts))...))
	if err != nil {
		return nil, err
	}
	for _, w := range waves {
		status := WaveStatus{MigrationWave: w}
		for _, a := range accounts[w.ID] {
			account := AccountStatus{WaveAccount: a}
			if a.InWave && a.PlannedAction == intentReplace {
				account.State = string(s.replacementState(a.Account))
			} else if row, exists := rows[a.Account]; exists && a.InWave {
				account.State, account.Reason, account.Placement = row.State, row.Reason, row.Placement
				account.ReasonCode = row.ReasonCode
			}
			status.Accounts = append(status.Accounts, account)
		}
		list = append(list, status)
	}
	return list, nil
}
