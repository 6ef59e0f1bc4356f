package migratecmd

import (
	"fmt"
	"slices"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/cli/cmdutil"
	"github.com/fairlead/fairlead/bridge/internal/migrate/migration"
	"github.com/fairlead/fairlead/internal/glob"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
)

// runRollback rolls back the adopted accounts in batches, so that it can report progress and no request exceeds a
// proxy's timeout. The batch size is the number of accounts that a bridge rolls back concurrently.
func (a *adoptFlags) runRollback(d *migrationClient) error {
	accounts, err := a.listAdoptedAccounts(d)
	if err != nil {
		return err
	}
	var names []string
	for _, account := range accounts {
		names = append(names, account.GetAccount())
	}
	slices.Sort(names)
	cmdutil.WarnAboutGroups(d.opts, d.cmd, names...)
	start, rolledBack := time.Now(), 0
	all := &adminv1.RollbackMigrationResponse{}
	for batch := range slices.Chunk(names, migration.RollbackBatchSize) {
		d.opts.ProgressMessage = fmt.Sprintf("%d of %d rolled back, %d in progress", rolledBack, len(names), len(batch))
		response, err := d.rollBack(&adminv1.RollbackMigrationRequest{Accounts: batch, Approve: a.approved})
		if err != nil {
			return d.addResumeHint(err)
		}
		for _, r := range response.GetResults() {
			if r.GetDone() {
				rolledBack++
			}
		}
		all.Results = append(all.Results, response.GetResults()...)
		if len(names) > migration.RollbackBatchSize {
			fmt.Fprintf(d.opts.StatusWriter(d.cmd), "%d of %d rolled back after %s.\n", rolledBack, len(names),
				time.Since(start).Round(time.Second))
		}
	}
	if len(all.GetResults()) == 0 {
		return cmdutil.NewError(cmdutil.ExitNotFound, "nothing to roll back: no matching account is currently migrated by \"fairlead adopt\"\n"+
			`To return any other account to the built-in provider, run "fairlead account release NAME --yes".`)
	}
	return d.printRollbackResults(all)
}

// listAdoptedAccounts returns the adopted accounts that match --accounts, newest first. It omits accounts that were
// rolled back.
func (a *adoptFlags) listAdoptedAccounts(d *migrationClient, confirm ...string) ([]*adminv1.WaveAccount, error) {
	waves, err := d.listAllWaves(confirm...)
	if err != nil {
		return nil, err
	}
	var adopted []*adminv1.WaveAccount
	for _, w := range waves {
		if patterns := w.GetAccountsAsked(); len(patterns) == 0 || patterns[0] != migration.ClouddriverWaveMarker {
			continue
		}
		for _, account := range w.GetAccounts() {
			if !account.GetTakenBack() && glob.MatchAny(a.accountPatterns, account.GetAccount()) {
				adopted = append(adopted, account)
			}
		}
	}
	slices.SortStableFunc(adopted, func(a, b *adminv1.WaveAccount) int {
		return b.GetChanged().AsTime().Compare(a.GetChanged().AsTime())
	})
	return adopted, nil
}
