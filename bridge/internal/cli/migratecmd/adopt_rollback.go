package migratecmd

import (
	"fmt"
	"slices"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/accounts/migration"
	"github.com/fairlead/fairlead/bridge/internal/cli/cmdutil"
	"github.com/fairlead/fairlead/internal/glob"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
)

// takeBack takes back what "adopt" moved. It asks for as many at a time as a bridge gives back at a time: so it can
// say how far it is, and no call lasts longer than a proxy on the way allows.
func (a *adopting) takeBack(d *driver) error {
	held, err := a.held(d)
	if err != nil {
		return err
	}
	var names []string
	for _, account := range held {
		names = append(names, account.GetAccount())
	}
	slices.Sort(names)
	began, back := time.Now(), 0
	all := &adminv1.RollbackMigrationResponse{}
	for part := range slices.Chunk(names, migration.BackAtOnce) {
		d.o.ProgressMessage = fmt.Sprintf("%d of %d rolled back, %d in progress", back, len(names), len(part))
		response, err := d.rollBack(&adminv1.RollbackMigrationRequest{Accounts: part})
		if err != nil {
			return d.explainResumable(err)
		}
		for _, r := range response.GetResults() {
			if r.GetDone() {
				back++
			}
		}
		all.Results = append(all.Results, response.GetResults()...)
		if len(names) > migration.BackAtOnce {
			fmt.Fprintf(d.o.StatusWriter(d.c), "%d of %d rolled back after %s.\n", back, len(names),
				time.Since(began).Round(time.Second))
		}
	}
	if len(all.GetResults()) == 0 {
		return cmdutil.NewError(cmdutil.ExitNotFound, "nothing to roll back: no matching account is currently migrated by \"fairlead adopt\"")
	}
	return d.reportRollback(all)
}

// held are the accounts of --accounts that "adopt" has moved and not taken back, the latest first.
func (a *adopting) held(d *driver) ([]*adminv1.WaveAccount, error) {
	waves, err := d.listAllWaves()
	if err != nil {
		return nil, err
	}
	var held []*adminv1.WaveAccount
	for _, w := range waves {
		if asked := w.GetAccountsAsked(); len(asked) == 0 || asked[0] != migration.OfClouddriver {
			continue
		}
		for _, account := range w.GetAccounts() {
			if !account.GetTakenBack() && glob.MatchAny(a.accounts, account.GetAccount()) {
				held = append(held, account)
			}
		}
	}
	slices.SortStableFunc(held, func(a, b *adminv1.WaveAccount) int {
		return b.GetChanged().AsTime().Compare(a.GetChanged().AsTime())
	})
	return held, nil
}
