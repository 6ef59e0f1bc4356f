package migratecmd

import (
	"context"
	"fmt"
	"slices"
	"time"

	"connectrpc.com/connect"
	"github.com/spf13/cobra"

	"github.com/fairlead/fairlead/bridge/internal/accounts/migration"
	"github.com/fairlead/fairlead/bridge/internal/cli/cmdutil"
	"github.com/fairlead/fairlead/internal/glob"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
)

// takeBack takes back what "adopt" moved. It asks for as many at a time as a bridge gives back at a time: so it can
// say how far it is, and no call lasts longer than a proxy on the way allows.
func (a *adopting) takeBack(o *cmdutil.Options, c *cobra.Command, client cmdutil.API) error {
	held, err := a.held(c.Context(), client)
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
		o.ProgressMessage = fmt.Sprintf("%d of %d rolled back, %d in progress", back, len(names), len(part))
		response, err := client.RollbackMigration(c.Context(),
			connect.NewRequest(&adminv1.RollbackMigrationRequest{Accounts: part}))
		if err != nil {
			return resumable(o, err)
		}
		for _, r := range response.Msg.GetResults() {
			if r.GetDone() {
				back++
			}
		}
		all.Results = append(all.Results, response.Msg.GetResults()...)
		if len(names) > migration.BackAtOnce {
			fmt.Fprintf(o.StatusWriter(c), "%d of %d rolled back after %s.\n", back, len(names),
				time.Since(began).Round(time.Second))
		}
	}
	if len(all.GetResults()) == 0 {
		return cmdutil.NewError(cmdutil.ExitNotFound, "nothing to roll back: no matching account is currently migrated by \"fairlead adopt\"")
	}
	return tookBack(o, c, all)
}

// held are the accounts of --accounts that "adopt" has moved and not taken back, the latest first.
func (a *adopting) held(ctx context.Context, client cmdutil.API) ([]*adminv1.WaveAccount, error) {
	waves, err := allWaves(ctx, client)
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

// allWaves lists every wave: who moves account by account has more than one answer holds.
func allWaves(ctx context.Context, client cmdutil.API) ([]*adminv1.Wave, error) {
	const page = 200
	response, err := client.ListWaves(ctx, connect.NewRequest(&adminv1.ListWavesRequest{Limit: page}))
	if err != nil {
		return nil, err
	}
	waves := response.Msg.GetWaves()
	if len(waves) < page {
		return waves, nil
	}
	var earlier []uint64
	for id := waves[len(waves)-1].GetWave() - 1; id > 0; id-- {
		earlier = append(earlier, id)
	}
	for ids := range slices.Chunk(earlier, page) {
		response, err := client.ListWaves(ctx, connect.NewRequest(&adminv1.ListWavesRequest{Waves: ids, Limit: page}))
		if err != nil {
			return nil, err
		}
		waves = append(waves, response.Msg.GetWaves()...)
	}
	return waves, nil
}
