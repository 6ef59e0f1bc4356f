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
const leaveTime = 90 * time.Second

// Back takes accounts back that waves moved: of one wave, and of names that patterns cover, where either is given. What
// was changed since is left, unless force. It may be repeated.
func (s *Service) Back(ctx context.Context, who Person, id uint64, patterns []string, force bool) ([]Result, error) {
	if _, complete := s.o.Dynamic.List(); !complete {
		return nil, dynamic.ErrNotLoaded // what is not known would look as if it had gone
	}
	list, err := s.o.Store.HeldWaveAccounts(ctx)
	if err != nil {
		return nil, err
	}
	list = slices.DeleteFunc(list, func(a store.WaveAccount) bool {
		return id != 0 && a.Wave != id || len(patterns) > 0 && !glob.MatchAny(patterns, a.Account)
	})
	rows, err := s.rows(ctx, list)
	if err != nil {
		return nil, err
	}
	results := make([]Result, len(list))
	for _, part := range parts(list, rows) {
		if err := s.backPart(ctx, who, list, part, rows, force, results); err != nil {
			return nil, err
		}
	}
	return results, ctx.Err()
}

// BackAtOnce is how many of its own accounts Clouddriver gets back at a time. It makes credentials for each, one after
// the other, and until it has them its deploys go to the agents, which keep an account for dynamic.LingerTime. That
// leaves a second for each.
const BackAtOnce = int(dynamic.DrainPeriod / time.Second)

// parts are places in a list of accounts that are taken back together, part after part.
func parts(list []store.WaveAccount, rows map[string]store.DynamicAccount) [][]int {
	var others, adopted []int
	for i, a := range list {
		if rows[a.Account].Source == scan.SourceAdoption {
			adopted = append(adopted, i)
		} else {
			others = append(others, i)
		}
	}
	all := slices.Collect(slices.Chunk(adopted, BackAtOnce))
	if len(others) > 0 {
		all = append(all, others)
	}
	return all
}

// backPart takes back those accounts of a list that are at some places in it, and says there what became of them.
func (s *Service) backPart(ctx context.Context, who Person, list []store.WaveAccount, part []int,
	rows map[string]store.DynamicAccount, force bool, results []Result) (err error) {
	var going []string
	for _, i := range part {
		a := list[i]
		results[i].Name = a.Account
		if !who.May(a.Account) {
			results[i].Reason = "requires the operator role, or the account-manager role for this account"
			continue
		}
		if ctx.Err() != nil {
			return ctx.Err()
		}
		results[i].Reason, err = s.undo(ctx, who, a, rows, force)
		if err != nil {
			return err
		}
		if results[i].Reason == "" {
			going = append(going, a.Account)
		}
	}
	waiting, cancel := context.WithTimeout(ctx, leaveTime)
	s.o.Dynamic.WaitUntilSettled(waiting, going)
	cancel()
	var left []store.WaveAccount
	for _, i := range part {
		left = append(left, list[i])
	}
	now, err := s.rows(ctx, left)
	if err != nil {
		return err
	}
	for _, i := range part {
		if results[i].Reason != "" {
			continue
		}
		if results[i], err = s.settled(ctx, who, list[i], now); err != nil {
			return err
		}
	}
	return nil
}

// rows are the dynamic accounts of waves' accounts as the database has them: another bridge may have changed them a
// moment ago.
func (s *Service) rows(ctx context.Context, list []store.WaveAccount) (map[string]store.DynamicAccount, error) {
	names := make([]string, 0, len(list))
	for _, a := range list {
		names = append(names, a.Account)
	}
	found, err := s.o.Store.DynamicAccounts(ctx, names)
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
func (s *Service) undo(ctx context.Context, who Person, a store.WaveAccount, rows map[string]store.DynamicAccount,
	force bool) (reason string, err error) {
	row, here := rows[a.Account]
	switch {
	case !here:
		return "", nil
	case a.Revision == 0 && a.Intent != intentActivate && !byWave(row):
		return "", nil // the wave never came to it; somebody else made one
	case row.Source == scan.SourceAdoption:
		// Its changes are Clouddriver's, a rotated secret for one, and Clouddriver keeps them.
	case a.Revision != 0 && a.Revision != row.Revision && !force:
		return fmt.Sprintf("the account was modified after the migration (source: %s); run \"fairlead audit list\" to see who changed it, or pass --force to roll back anyway", row.Source), nil
	}
	if err := s.o.Unseal(ctx, who.Name, a.Account); err != nil {
		return "cannot restore the kubeconfig that Clouddriver's stored account references: " + err.Error(), nil //nolint:nilerr // it is this account's result
	}
	kind := dynamic.Delete
	if a.Intent == intentActivate {
		kind = dynamic.Deactivate
	}
	switch _, err = s.o.Dynamic.Transition(ctx, dynamic.ChangeRequest{Actor: who.Name}, a.Account, kind, ""); {
	case errors.Is(err, dynamic.ErrNotFound):
		return "", nil
	case errors.Is(err, dynamic.ErrInvalidState):
		return err.Error(), nil
	}
	return "", err
}

// settled notes that an account is as it was before its wave, once it is.
func (s *Service) settled(ctx context.Context, who Person, a store.WaveAccount, rows map[string]store.DynamicAccount) (
	Result, error) {
	row, here := rows[a.Account]
	foreign := a.Revision == 0 && a.Intent != intentActivate && !byWave(row)
	if here && !foreign && (a.Intent != intentActivate || row.State != string(dynamic.Inactive)) {
		return Result{Name: a.Account, Reason: "the account is still being removed (" + row.State +
			"); run the rollback again"}, nil
	}
	if a.Prepared {
		if _, err := s.o.Registry.UnreleaseAccount(ctx, a.Account); err != nil {
			return Result{}, err
		}
	}
	a.Held, a.Prepared, a.Note = false, false, "rolled back by "+who.Name
	return Result{Name: a.Account, Done: true}, s.o.Store.PutWaveAccount(ctx, a)
}

// Shown is a wave with its accounts as they are now.
type Shown struct {
	store.Wave

	Accounts []ShownAccount
}

// ShownAccount is an account of a wave. State, Reason and Place are the dynamic account's; empty: there is none.
type ShownAccount struct {
	store.WaveAccount

	State, Reason, Place string
}

// List shows waves, the latest first. ids empty: the latest limit ones.
func (s *Service) List(ctx context.Context, ids []uint64, limit int) ([]Shown, error) {
	waves, accounts, err := s.o.Store.Waves(ctx, ids, limit)
	if err != nil {
		return nil, err
	}
	var list []Shown
	rows, err := s.rows(ctx, slices.Concat(slices.Collect(maps.Values(accounts))...))
	if err != nil {
		return nil, err
	}
	for _, w := range waves {
		shown := Shown{Wave: w}
		for _, a := range accounts[w.ID] {
			one := ShownAccount{WaveAccount: a}
			if row, here := rows[a.Account]; here && a.Held {
				one.State, one.Reason, one.Place = row.State, row.Reason, row.Placement
			}
			shown.Accounts = append(shown.Accounts, one)
		}
		list = append(list, shown)
	}
	return list, nil
}
