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

// advance moves accounts wave by wave. No wave is moved before all that bridges have as moved was found well by this
// very process. So it needs no state of its own to go on after an interruption, or beside another one.
type adoption struct {
	*adoptFlags
	*driver

	startedAt time.Time
	// ready are the accounts that were to be moved when it began; left are those of them that still are.
	ready, remaining map[string]bool
	// passed were found well; open were moved, and not found well yet; resting were deactivated by somebody.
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
	size, err := parseWaveSize(a.waveSize, len(w.ready)+alreadyMigrated) // the same as before an interruption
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

// run moves waves of a size until none is left. Its error is the first trouble.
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

// resume looks at what was moved before: all of it has to be usable, and the last wave is watched again.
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

// look finds the accounts that anybody has moved and that have not passed, the latest first.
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

// apply gives the next accounts to agents.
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
		w.remaining = nil // what was not among the results is gone from Clouddriver
	case len(w.remaining) == before:
		return errors.New("no account could be migrated; run \"fairlead adopt\" to see why")
	}
	return nil
}

// moved is how many of the accounts that were ready have passed.
func (w *adoption) migratedCount() (n int) {
	for name := range w.ready {
		if w.verified[name] {
			n++
		}
	}
	return n
}

// report says how far it came, however it ended.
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

// results are the report for programs: an account is done when agents serve it and nothing was wrong with it.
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
