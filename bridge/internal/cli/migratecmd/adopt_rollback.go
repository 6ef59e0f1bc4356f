package migratecmd

import (
	"cmp"
	"fmt"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/fairlead/fairlead/bridge/internal/admin/accounthealth"
	"github.com/fairlead/fairlead/bridge/internal/cli/cmdutil"
	"github.com/fairlead/fairlead/bridge/internal/migrate/migration"
	"github.com/fairlead/fairlead/internal/english"
	"github.com/fairlead/fairlead/internal/glob"
	"github.com/fairlead/fairlead/internal/shell"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
)

// maxConcurrentBatches is how many batches it takes to keep Clouddriver busy. The bridge switches one batch at a time,
// while the others wait for their tasks and their first polls.
const maxConcurrentBatches = 4

// runRollback rolls back the adopted accounts that match --accounts.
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
	all, err := a.rollBackBatches(d, names)
	if err != nil {
		return d.addResumeHint(err)
	}
	if len(all.GetResults()) == 0 {
		return cmdutil.NewError(cmdutil.ExitNotFound,
			`nothing to move back: "fairlead adopt" has not moved any matching account`+"\n"+
				`Check the name with "fairlead account list". `+
				`To move any other account back, run "fairlead account release NAME --yes".`)
	}
	a.warnAboutSkippedAccounts(d, names)
	return d.printRollbackResults(all, wordMovedBack)
}

// warnAboutSkippedAccounts names the accounts that --accounts lists without a pattern, and that keep their agents.
func (a *adoptFlags) warnAboutSkippedAccounts(d *migrationClient, adopted []string) {
	// Without the list, the results still show which accounts were rolled back.
	response, _ := cmdutil.CallWithShortTimeout(d.cmd.Context(), d.opts, cmdutil.AdminClient.ListAccounts,
		&adminv1.ListAccountsRequest{})
	agentStates := []accounthealth.State{accounthealth.StateConnected, accounthealth.StatePaused,
		accounthealth.StateStale}
	for _, account := range response.GetAccounts() {
		name := account.GetName()
		isSkipped := slices.Contains(a.accountPatterns, name) && !slices.Contains(adopted, name)
		if isSkipped && slices.Contains(agentStates, accounthealth.StateOf(account)) {
			cmdutil.Warnf(d.cmd, `"fairlead adopt" has not moved %s, so its agent keeps it; to move it back, run `+
				`"fairlead account release %s --yes"`, name, shell.Quote(name))
		}
	}
}

// rollBackBatches sends a request for each batch, so that it can report progress and no request exceeds a proxy's
// timeout. The first failed request cancels the others.
func (a *adoptFlags) rollBackBatches(d *migrationClient, names []string) (*adminv1.RollbackMigrationResponse, error) {
	d.opts.ProgressMessage = "moving back " + english.Pluralize(len(names), "account")
	start := time.Now()
	all := &adminv1.RollbackMigrationResponse{}
	rolledBack := 0
	var mu sync.Mutex // It guards all and rolledBack.

	requests, ctx := errgroup.WithContext(d.cmd.Context())
	requests.SetLimit(maxConcurrentBatches)
	for batch := range slices.Chunk(names, migration.RollbackBatchSize) {
		requests.Go(func() error {
			request := &adminv1.RollbackMigrationRequest{Accounts: batch, Approve: a.approved}
			response, err := d.client.RollbackMigration(ctx, request)
			if err != nil {
				return err
			}

			mu.Lock()
			defer mu.Unlock()
			all.Results = append(all.Results, response.GetResults()...)
			for _, r := range response.GetResults() {
				if r.GetDone() {
					rolledBack++
				}
			}
			if len(names) > migration.RollbackBatchSize {
				d.showProgress("")
				fmt.Fprintf(d.opts.StatusWriter(d.cmd), "%d of %d moved back after %s.\n", rolledBack, len(names),
					time.Since(start).Round(time.Second))
			}
			return nil
		})
	}
	err := requests.Wait()
	slices.SortFunc(all.GetResults(), func(a, b *adminv1.MigrationResult) int {
		return cmp.Compare(a.GetAccount(), b.GetAccount())
	})
	return all, err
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
