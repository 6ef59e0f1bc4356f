package migratecmd

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/cli/cmdutil"
	"github.com/fairlead/fairlead/bridge/internal/cli/output"
	"github.com/fairlead/fairlead/bridge/internal/core/accounts/dynamic"
	"github.com/fairlead/fairlead/internal/english"
	"github.com/fairlead/fairlead/internal/reasoncode"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
)

// adoptRun holds the state of one run of "adopt --apply".
//
// Before each wave, the run verifies every account that the bridges list as migrated. The command therefore needs no
// saved state. It can resume after an interruption, and several instances of it can run concurrently.
type adoptRun struct {
	*adoptFlags
	*migrationClient

	startedAt time.Time
	// readyAccounts is the set of accounts that were ready to migrate at the start. remainingAccounts is the subset
	// that has not been migrated yet.
	readyAccounts, remainingAccounts map[string]bool
	// verifiedAccounts are migrated and healthy. unverifiedAccounts are migrated but not checked yet.
	// deactivatedAccounts were migrated and then deactivated by a user.
	verifiedAccounts                        map[string]bool
	unverifiedAccounts, deactivatedAccounts []string
	waveID                                  uint64
	operationCount                          int
	// hasMigrated is true once a bridge has moved an account for this run. A wave can exist without any account.
	hasMigrated bool
}

func (a *adoptFlags) runApply(d *migrationClient, plan *adminv1.PlanMigrationResponse) error {
	d.opts.RetryReads = true
	w := &adoptRun{adoptFlags: a, migrationClient: d, startedAt: time.Now(), readyAccounts: map[string]bool{},
		verifiedAccounts: map[string]bool{}}
	alreadyMigrated := 0
	for _, s := range plan.GetSteps() {
		switch s.GetVerdict() {
		case "ready":
			w.readyAccounts[s.GetAccount()] = true
		case "here":
			alreadyMigrated++
		}
	}
	w.remainingAccounts = maps.Clone(w.readyAccounts)
	// Include the already migrated accounts in the total, so that a percentage gives the same wave size after a resume.
	size, err := parseWaveSize(a.waveSize, len(w.readyAccounts)+alreadyMigrated)
	if err != nil {
		return err
	}
	runErr := w.run(size)
	w.showProgress("")
	if err := w.printSummary(plan, alreadyMigrated); err != nil {
		return err
	}
	if n := countDiffering(plan); runErr == nil && n > 0 {
		return cmdutil.NewError(cmdutil.ExitCheckFailed, english.Pluralize(n, "account")+" blocked by differences")
	}
	if runErr == nil && len(w.readyAccounts)+alreadyMigrated == 0 {
		return cmdutil.NewError(cmdutil.ExitNotFound, "no accounts were moved")
	}
	return d.addResumeHint(runErr)
}

// countDiffering counts the accounts that have an agent but do not match it. A user expects those to move.
func countDiffering(plan *adminv1.PlanMigrationResponse) (n int) {
	for _, s := range plan.GetSteps() {
		if s.GetVerdict() == "blocked" && s.GetComparison() != nil {
			n++
		}
	}
	return n
}

// run migrates waves of the given size until no account remains. It stops at the first error.
func (w *adoptRun) run(size uint32) error {
	if err := w.verifyEarlierWaves(size); err != nil {
		return err
	}
	for len(w.remainingAccounts) > 0 {
		start := time.Now()
		applyErr := w.migrateNextWave(size)
		if err := w.refreshAccounts(); err != nil || applyErr != nil {
			return cmp.Or(applyErr, err)
		}
		if len(w.unverifiedAccounts) == 0 {
			continue
		}
		count := len(w.unverifiedAccounts)
		usable, err := w.verifyWave(w.unverifiedAccounts, start)
		if err != nil {
			return err
		}
		fmt.Fprintf(w.opts.StatusWriter(w.cmd), "%d of %d moved: %s usable after %s, healthy for %s.\n",
			w.migratedCount(), len(w.readyAccounts), english.Pluralize(count, "account"),
			usable.Round(100*time.Millisecond), w.monitorPeriod)
	}
	return nil
}

// verifyEarlierWaves verifies the accounts that an earlier run migrated. It waits until all of those accounts are
// usable, and then monitors the last wave again.
func (w *adoptRun) verifyEarlierWaves(size uint32) error {
	if err := w.refreshAccounts(); err != nil || len(w.unverifiedAccounts) == 0 {
		return err
	}
	count := len(w.unverifiedAccounts)
	if _, err := w.verifyWave(w.unverifiedAccounts[:min(count, int(size))], time.Now()); err != nil {
		return err
	}
	fmt.Fprintf(w.opts.StatusWriter(w.cmd), "Resuming: %s already moved and usable, last wave healthy for %s.\n",
		english.Pluralize(count, "account"), w.monitorPeriod)
	return nil
}

// refreshAccounts reloads unverifiedAccounts and deactivatedAccounts from the bridge, newest first. The lists include
// accounts that other processes have migrated.
func (w *adoptRun) refreshAccounts() error {
	accounts, err := w.listAdoptedAccounts(w.migrationClient)
	if err != nil {
		return err
	}
	w.unverifiedAccounts, w.deactivatedAccounts = nil, nil
	for _, a := range accounts {
		switch state := dynamic.State(a.GetState()); {
		case state == "" || w.verifiedAccounts[a.GetAccount()]:
		case w.remainingAccounts[a.GetAccount()]: // An adopted account is about to move to its own agent.
		case state == dynamic.Deleting || state == dynamic.DeleteFailed:
			w.unverifiedAccounts = nil
			return fmt.Errorf("account %s is being moved back or removed; "+
				"wait for that to finish, then run the same command again", output.OneLine(a.GetAccount()))
		case state == dynamic.Inactive || state.IsBeingRemoved():
			w.deactivatedAccounts = append(w.deactivatedAccounts, a.GetAccount())
		default:
			w.unverifiedAccounts = append(w.unverifiedAccounts, a.GetAccount())
		}
	}
	return nil
}

// migrateNextWave assigns the next accounts to agents.
func (w *adoptRun) migrateNextWave(size uint32) error {
	scope := w.migrationScope(size)
	scope.Only = slices.Sorted(maps.Keys(w.remainingAccounts)) // Do not compare the blocked accounts again.
	response, err := w.applyWave(scope)
	if err != nil {
		return err
	}
	w.waveID = response.GetWave()
	if slices.ContainsFunc(response.GetResults(), (*adminv1.MigrationResult).GetDone) {
		w.hasMigrated = true
	}
	before := len(w.remainingAccounts)
	for _, r := range response.GetResults() {
		if w.remainingAccounts[r.GetAccount()] && !r.GetDone() {
			return notMigratedError(r)
		}
		delete(w.remainingAccounts, r.GetAccount())
	}
	switch {
	case response.GetLeft() == 0:
		w.remainingAccounts = nil // Accounts missing from the results no longer exist in Clouddriver.
	case len(w.remainingAccounts) == before:
		return errors.New("no account could be moved; run \"fairlead adopt\" to see why")
	}
	return nil
}

// notMigratedError returns the reason why an account did not move, and the next step.
func notMigratedError(r *adminv1.MigrationResult) error {
	text := output.OneLine("account " + r.GetAccount() + ": " + r.GetReason())
	if isDenied(r) {
		return cmdutil.NewError(cmdutil.ExitDenied, text+"; "+deniedHelp)
	}
	return errors.New(text + "; run the same command again to resume")
}

// migratedCount returns how many of the ready accounts have been migrated and verified.
func (w *adoptRun) migratedCount() (n int) {
	for name := range w.readyAccounts {
		if w.verifiedAccounts[name] {
			n++
		}
	}
	return n
}

// printSummary prints a summary of the run, whether or not the run succeeded.
func (w *adoptRun) printSummary(plan *adminv1.PlanMigrationResponse, alreadyMigrated int) error {
	out := w.cmd.OutOrStdout()
	if w.opts.IsMachineReadable() {
		return w.opts.Print(out, w.buildResults(plan), func(io.Writer) {})
	}
	fmt.Fprintf(out, "%d of %d accounts moved in %s (%d already moved, %d blocked). Operations observed: %d.\n",
		w.migratedCount(), len(w.readyAccounts), time.Since(w.startedAt).Round(time.Second), alreadyMigrated,
		len(plan.GetSteps())-len(w.readyAccounts)-alreadyMigrated, w.operationCount)
	printAccounts := func(names []string, status string) {
		if len(names) > 0 {
			fmt.Fprintf(out, "%s %s: %s.\n", english.Pluralize(len(names), "account"), status,
				output.OneLine(output.TruncateList(slices.Sorted(slices.Values(names)))))
		}
	}
	printAccounts(w.unverifiedAccounts, "moved but not yet verified")
	printAccounts(w.deactivatedAccounts, "deactivated and served by Clouddriver")
	printComparisons(out, plan.GetSteps())
	printBlockedAccounts(out, plan.GetSteps())
	if w.hasMigrated {
		fmt.Fprintf(out, "\nTo move back: %s\n", w.commandLine("--rollback --yes"))
	}
	return nil
}

// buildResults returns the summary for JSON and YAML output. It sets the Done field for each account that agents serve
// and that passed verification.
func (w *adoptRun) buildResults(plan *adminv1.PlanMigrationResponse) *adminv1.ApplyMigrationResponse {
	response := &adminv1.ApplyMigrationResponse{Wave: w.waveID, Left: uint32(len(w.remainingAccounts))}
	for _, s := range plan.GetSteps() {
		r := &adminv1.MigrationResult{Account: s.GetAccount()}
		switch name := s.GetAccount(); {
		case slices.Contains(w.unverifiedAccounts, name):
			r.Reason, r.ReasonCode = "moved but not yet verified", string(reasoncode.Unverified)
		case slices.Contains(w.deactivatedAccounts, name):
			r.Reason, r.ReasonCode = "the account is deactivated", string(reasoncode.Deactivated)
		case w.verifiedAccounts[name] || s.GetVerdict() == "here":
			r.Done = true
		case s.GetProblem() != "":
			r.Reason, r.ReasonCode = s.GetProblem()+". Fix: "+s.GetFix(), s.GetProblemCode()
		default:
			r.Reason, r.ReasonCode = "not moved yet", string(reasoncode.NotStarted)
		}
		response.Results = append(response.Results, r)
	}
	return response
}
