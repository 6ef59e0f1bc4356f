package migratecmd

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/accounts/dynamic"
	"github.com/fairlead/fairlead/bridge/internal/cli/cmdutil"
	"github.com/fairlead/fairlead/bridge/internal/cli/output"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
)

// adoption is one run of "adopt --apply". It starts a wave only after this process has verified every account that the
// bridges list as migrated. It therefore needs no saved state to resume after an interruption or to run concurrently
// with another process.
type adoption struct {
	*adoptFlags
	*driver

	startedAt time.Time
	// ready is the set of accounts that were ready to migrate at the start, and remaining is the subset that has not
	// been migrated yet.
	ready, remaining map[string]bool
	// verified accounts are migrated and healthy, unverified accounts are migrated but not checked yet, and deactivated
	// accounts were deactivated by a user.
	verified                map[string]bool
	unverified, deactivated []string
	waveID                  uint64
	operationCount          int
}

func (a *adoptFlags) runApply(d *driver, plan *adminv1.PlanMigrationResponse) error {
	d.opts.RetryReads = true
	w := &adoption{adoptFlags: a, driver: d, startedAt: time.Now(), ready: map[string]bool{},
		verified: map[string]bool{}}
	alreadyMigrated := 0
	for _, s := range plan.GetSteps() {
		switch s.GetVerdict() {
		case "ready":
			w.ready[s.GetAccount()] = true
		case "here":
			alreadyMigrated++
		}
	}
	w.remaining = maps.Clone(w.ready)
	// Counting migrated accounts keeps the size the same after a resume.
	size, err := parseWaveSize(a.waveSize, len(w.ready)+alreadyMigrated)
	if err != nil {
		return err
	}
	runErr := w.run(size)
	w.showProgress("")
	if err := w.report(plan, alreadyMigrated); err != nil {
		return err
	}
	if runErr == nil && len(w.ready)+alreadyMigrated == 0 {
		return cmdutil.NewError(cmdutil.ExitNotFound, "no accounts were migrated")
	}
	return d.explainResumable(runErr)
}

// run migrates waves of the given size until no account remains. It stops at the first error.
func (w *adoption) run(size uint32) error {
	if err := w.resume(size); err != nil {
		return err
	}
	for len(w.remaining) > 0 {
		start := time.Now()
		applyErr := w.migrateNextWave(size)
		if err := w.refreshAccounts(); err != nil || applyErr != nil {
			return cmp.Or(applyErr, err)
		}
		if len(w.unverified) == 0 {
			continue
		}
		count := len(w.unverified)
		usable, err := w.verifyWave(w.unverified, start)
		if err != nil {
			return err
		}
		fmt.Fprintf(w.opts.StatusWriter(w.cmd), "%d of %d migrated: %s usable after %s, healthy for %s.\n", w.migratedCount(),
			len(w.ready), output.Pluralize(count, "account"), usable.Round(100*time.Millisecond), w.watchPeriod)
	}
	return nil
}

// resume verifies previously migrated accounts: all must be usable, and the last wave is monitored again.
func (w *adoption) resume(size uint32) error {
	if err := w.refreshAccounts(); err != nil || len(w.unverified) == 0 {
		return err
	}
	count := len(w.unverified)
	if _, err := w.verifyWave(w.unverified[:min(count, int(size))], time.Now()); err != nil {
		return err
	}
	fmt.Fprintf(w.opts.StatusWriter(w.cmd), "Resuming: %s already migrated and usable, last wave healthy for %s.\n",
		output.Pluralize(count, "account"), w.watchPeriod)
	return nil
}

// refreshAccounts lists the accounts that any process has migrated but this one has not verified, newest first.
func (w *adoption) refreshAccounts() error {
	accounts, err := w.listAdopted(w.driver)
	if err != nil {
		return err
	}
	w.unverified, w.deactivated = nil, nil
	for _, a := range accounts {
		switch state := dynamic.State(a.GetState()); {
		case state == "" || w.verified[a.GetAccount()]:
		case state == dynamic.Deleting || state == dynamic.DeleteFailed:
			w.unverified = nil
			return fmt.Errorf("account %s is being rolled back or removed; wait for that to finish, then run the same command again",
				output.OneLine(a.GetAccount()))
		case state == dynamic.Inactive || state.IsLeaving():
			w.deactivated = append(w.deactivated, a.GetAccount())
		default:
			w.unverified = append(w.unverified, a.GetAccount())
		}
	}
	return nil
}

// migrateNextWave assigns the next accounts to agents.
func (w *adoption) migrateNextWave(size uint32) error {
	response, err := w.applyWave(w.scope(size))
	if err != nil {
		return err
	}
	w.waveID = response.GetWave()
	before := len(w.remaining)
	for _, r := range response.GetResults() {
		if w.remaining[r.GetAccount()] && !r.GetDone() {
			return fmt.Errorf("account %s: %s; run the same command again to resume", output.OneLine(r.GetAccount()),
				output.OneLine(r.GetReason()))
		}
		delete(w.remaining, r.GetAccount())
	}
	switch {
	case response.GetLeft() == 0:
		w.remaining = nil // Accounts missing from the results no longer exist in Clouddriver.
	case len(w.remaining) == before:
		return errors.New("no account could be migrated; run \"fairlead adopt\" to see why")
	}
	return nil
}

// migratedCount returns how many of the ready accounts have been migrated and verified.
func (w *adoption) migratedCount() (n int) {
	for name := range w.ready {
		if w.verified[name] {
			n++
		}
	}
	return n
}

// report prints a summary of the run, whether or not it succeeded.
func (w *adoption) report(plan *adminv1.PlanMigrationResponse, alreadyMigrated int) error {
	out := w.cmd.OutOrStdout()
	if w.opts.IsMachineReadable() {
		return w.opts.Print(out, w.results(plan), func(io.Writer) {})
	}
	fmt.Fprintf(out, "%d of %d accounts migrated in %s (%d already migrated, %d blocked). Operations observed: %d.\n",
		w.migratedCount(), len(w.ready), time.Since(w.startedAt).Round(time.Second), alreadyMigrated,
		len(plan.GetSteps())-len(w.ready)-alreadyMigrated, w.operationCount)
	printAccounts := func(names []string, status string) {
		if len(names) > 0 {
			fmt.Fprintf(out, "%s %s: %s.\n", output.Pluralize(len(names), "account"), status,
				output.OneLine(output.TruncateList(slices.Sorted(slices.Values(names)))))
		}
	}
	printAccounts(w.unverified, "migrated but not yet verified")
	printAccounts(w.deactivated, "deactivated and served by Clouddriver")
	printBlockers(out, plan.GetSteps())
	if w.waveID != 0 {
		fmt.Fprintf(out, "\nTo list the accounts: fairlead migrate armory --list --wave %d\nTo roll back: %s\n", w.waveID,
			w.commandLine("--rollback --yes"))
	}
	return nil
}

// results returns the machine-readable report. An account is done if agents serve it and it passed verification.
func (w *adoption) results(plan *adminv1.PlanMigrationResponse) *adminv1.ApplyMigrationResponse {
	response := &adminv1.ApplyMigrationResponse{Wave: w.waveID, Left: uint32(len(w.remaining))}
	for _, s := range plan.GetSteps() {
		r := &adminv1.MigrationResult{Account: s.GetAccount()}
		switch name := s.GetAccount(); {
		case slices.Contains(w.unverified, name):
			r.Reason = "migrated but not yet verified"
		case slices.Contains(w.deactivated, name):
			r.Reason = "the account is deactivated"
		case w.verified[name] || s.GetVerdict() == "here":
			r.Done = true
		case s.GetProblem() != "":
			r.Reason = s.GetProblem() + ". Fix: " + s.GetFix()
		default:
			r.Reason = "not migrated yet"
		}
		response.Results = append(response.Results, r)
	}
	return response
}
