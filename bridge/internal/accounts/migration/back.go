package migration

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/accounts/dynamic"
	"github.com/fairlead/fairlead/bridge/internal/accounts/scan"
	"github.com/fairlead/fairlead/bridge/internal/store"
	"github.com/fairlead/fairlead/internal/glob"
)

// leaveTime bounds how long taking back waits until accounts are out of Clouddriver. Beyond, the accounts leave by
// themselves, and it is repeated.
const rollbackTimeout = 90 * time.Second

// Back takes accounts back that waves moved: of one wave, and of names that patterns cover, where either is given. What
// was changed since is left, unless force. It may be repeated.
func (s *Service) Rollback(ctx context.Context, user User, id uint64, patterns []string, force bool) ([]Result, error) {
	if _, complete := s.opts.Dynamic.List(); !complete {
		return nil, dynamic.ErrNotLoaded // what is not known would look as if it had gone
	}
	list, err := s.opts.Store.HeldWaveAccounts(ctx)
	if err != nil {
		return nil, err
	}
	list = slices.DeleteFunc(list, func(a store.WaveAccount) bool {
		return id != 0 && a.Wave != id || len(patterns) > 0 && !glob.MatchAny(patterns, a.Account)
	})
	rows, err := s.loadRows(ctx, list)
	if err != nil {
		return nil, err
	}
	results := make([]Result, len(list))
	for _, batch := range rollbackBatches(list, rows) {
		if err := s.rollbackBatch(ctx, user, list, batch, rows, force, results); err != nil {
			return nil, err
		}
	}
	return results, ctx.Err()
}

// BackAtOnce is how many of its own accounts Clouddriver gets back at a time. It makes credentials for each, one after
// the other, and until it has them its deploys go to the agents, which keep an account for dynamic.LingerTime. That
// leaves a second for each.
const RollbackBatchSize = int(dynamic.DrainPeriod / time.Second)

// parts are places in a list of accounts that are taken back together, part after part.
func rollbackBatches(list []store.WaveAccount, rows map[string]store.DynamicAccount) [][]int {
	var others, adopted []int
	for i, a := range list {
		if rows[a.Account].Source == scan.SourceAdoption {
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

// backPart takes back those accounts of a list that are at some places in it, and says there what became of them.
func (s *Service) rollbackBatch(ctx context.Context, user User, list []store.WaveAccount, batch []int,
	rows map[string]store.DynamicAccount, force bool, results []Result) (err error) {
	var removing []string
	for _, i := range batch {
		a := list[i]
		results[i].Name = a.Account
		if !user.CanChange(a.Account) {
			results[i].Reason = "requires the operator role, or the account-manager role for this account"
			continue
		}
		if ctx.Err() != nil {
			return ctx.Err()
		}
		results[i].Reason, err = s.startRollback(ctx, user, a, rows, force)
		if err != nil {
			return err
		}
		if results[i].Reason == "" {
			removing = append(removing, a.Account)
		}
	}
	waitCtx, cancel := context.WithTimeout(ctx, rollbackTimeout)
	s.opts.Dynamic.WaitUntilSettled(waitCtx, removing)
	cancel()
	var batchAccounts []store.WaveAccount
	for _, i := range batch {
		batchAccounts = append(batchAccounts, list[i])
	}
	current, err := s.loadRows(ctx, batchAccounts)
	if err != nil {
		return err
	}
	for _, i := range batch {
		if results[i].Reason != "" {
			continue
		}
		if results[i], err = s.finishRollback(ctx, user, list[i], current); err != nil {
			return err
		}
	}
	return nil
}

// rows are the dynamic accounts of waves' accounts as the database has them: another bridge may have changed them a
// moment ago.
func (s *Service) loadRows(ctx context.Context, list []store.WaveAccount) (map[string]store.DynamicAccount, error) {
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

// undo begins to undo what a wave did with an account, and says why not.
func (s *Service) startRollback(ctx context.Context, user User, a store.WaveAccount,
	rows map[string]store.DynamicAccount, force bool) (reason string, err error) {
	row, exists := rows[a.Account]
	switch {
	case !exists:
		return "", nil
	case a.Revision == 0 && a.Intent != intentActivate && !isCreatedByWave(row):
		return "", nil // the wave never came to it; somebody else made one
	case row.Source == scan.SourceAdoption:
		// Its changes are Clouddriver's, a rotated secret for one, and Clouddriver keeps them.
	case a.Revision != 0 && a.Revision != row.Revision && !force:
		return fmt.Sprintf("the account was modified after the migration (source: %s); run \"fairlead audit list\" to see who changed it, or pass --force to roll back anyway", row.Source), nil
	}
	if err := s.opts.RestoreKubeconfig(ctx, user.Name, a.Account); err != nil {
		return "cannot restore the kubeconfig that Clouddriver's stored account references: " + err.Error(), nil //nolint:nilerr // it is this account's result
	}
	kind := dynamic.Delete
	if a.Intent == intentActivate {
		kind = dynamic.Deactivate
	}
	switch _, err = s.opts.Dynamic.Transition(ctx, dynamic.ChangeRequest{Actor: user.Name}, a.Account, kind, ""); {
	case errors.Is(err, dynamic.ErrNotFound):
		return "", nil
	case errors.Is(err, dynamic.ErrInvalidState):
		return err.Error(), nil
	}
	return "", err
}

// settled notes that an account is as it was before its wave, once it is.
func (s *Service) finishRollback(ctx context.Context, user User, a store.WaveAccount,
	rows map[string]store.DynamicAccount) (
	Result, error) {
	row, exists := rows[a.Account]
	foreign := a.Revision == 0 && a.Intent != intentActivate && !isCreatedByWave(row)
	if exists && !foreign && (a.Intent != intentActivate || row.State != string(dynamic.Inactive)) {
		return Result{Name: a.Account, Reason: "the account is still being removed (" + row.State +
			"); run the rollback again"}, nil
	}
	if a.Prepared {
		if _, err := s.opts.Registry.UnreleaseAccount(ctx, a.Account); err != nil {
			return Result{}, err
		}
	}
	a.Held, a.Prepared, a.Note = false, false, "rolled back by "+user.Name
	return Result{Name: a.Account, Done: true}, s.opts.Store.PutWaveAccount(ctx, a)
}

// Shown is a wave with its accounts as they are now.
type WaveStatus struct {
	store.Wave

	Accounts []AccountStatus
}

// ShownAccount is an account of a wave. State, Reason and Place are the dynamic account's; empty: there is none.
type AccountStatus struct {
	store.WaveAccount

	State, Reason, Placement string
}

// List shows waves, the latest first. ids empty: the latest limit ones.
func (s *Service) List(ctx context.Context, ids []uint64, limit int) ([]WaveStatus, error) {
	waves, accounts, err := s.opts.Store.Waves(ctx, ids, limit)
	if err != nil {
		return nil, err
	}
	var list []WaveStatus
	rows, err := s.loadRows(ctx, slices.Concat(slices.Collect(maps.Values(accounts))...))
	if err != nil {
		return nil, err
	}
	for _, w := range waves {
		status := WaveStatus{Wave: w}
		for _, a := range accounts[w.ID] {
			account := AccountStatus{WaveAccount: a}
			if row, exists := rows[a.Account]; exists && a.Held {
				account.State, account.Reason, account.Placement = row.State, row.Reason, row.Placement
			}
			status.Accounts = append(status.Accounts, account)
		}
		list = append(list, status)
	}
	return list, nil
}
