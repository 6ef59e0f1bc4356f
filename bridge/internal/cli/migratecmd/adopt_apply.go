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
type advance struct {
	*adopting
	*driver

	began time.Time
	// ready are the accounts that were to be moved when it began; left are those of them that still are.
	ready, left map[string]bool
	// passed were found well; open were moved, and not found well yet; resting were deactivated by somebody.
	passed        map[string]bool
	open, resting []string
	id            uint64
	operations    int
}

func (a *adopting) move(d *driver, plan *adminv1.PlanMigrationResponse) error {
	d.o.RetryReads = true
	w := &advance{adopting: a, driver: d, began: time.Now(), ready: map[string]bool{},
		passed: map[string]bool{}}
	here := 0
	for _, s := range plan.GetSteps() {
		switch s.GetVerdict() {
		case "ready":
			w.ready[s.GetAccount()] = true
		case "here":
			here++
		}
	}
	w.left = maps.Clone(w.ready)
	size, err := portion(a.wave, len(w.ready)+here) // the same as before an interruption
	if err != nil {
		return err
	}
	trouble := w.run(size)
	w.showProgress("")
	if err := w.report(plan, here); err != nil {
		return err
	}
	if trouble == nil && len(w.ready)+here == 0 {
		return cmdutil.NewError(cmdutil.ExitNotFound, "no accounts were migrated")
	}
	return d.explainResumable(trouble)
}

// run moves waves of a size until none is left. Its error is the first trouble.
func (w *advance) run(size uint32) error {
	if err := w.resume(size); err != nil {
		return err
	}
	for len(w.left) > 0 {
		began := time.Now()
		refused := w.apply(size)
		if err := w.look(); err != nil || refused != nil {
			return cmp.Or(refused, err)
		}
		if len(w.open) == 0 {
			continue
		}
		count := len(w.open)
		usable, err := w.prove(w.open, began)
		if err != nil {
			return err
		}
		fmt.Fprintf(w.o.StatusWriter(w.c), "%d of %d migrated: %s usable after %s, healthy for %s.\n", w.moved(),
			len(w.ready), output.Pluralize(count, "account"), usable.Round(100*time.Millisecond), w.watch)
	}
	return nil
}

// resume looks at what was moved before: all of it has to be usable, and the last wave is watched again.
func (w *advance) resume(size uint32) error {
	if err := w.look(); err != nil || len(w.open) == 0 {
		return err
	}
	count := len(w.open)
	if _, err := w.prove(w.open[:min(count, int(size))], time.Now()); err != nil {
		return err
	}
	fmt.Fprintf(w.o.StatusWriter(w.c), "Resuming: %s already migrated and usable, last wave healthy for %s.\n",
		output.Pluralize(count, "account"), w.watch)
	return nil
}

// look finds the accounts that anybody has moved and that have not passed, the latest first.
func (w *advance) look() error {
	held, err := w.held(w.driver)
	if err != nil {
		return err
	}
	w.open, w.resting = nil, nil
	for _, a := range held {
		switch state := dynamic.State(a.GetState()); {
		case state == "" || w.passed[a.GetAccount()]:
		case state == dynamic.Deleting || state == dynamic.DeleteFailed:
			w.open = nil
			return fmt.Errorf("account %s is being rolled back or removed; wait for that to finish, then run the same command again",
				output.OneLine(a.GetAccount()))
		case state == dynamic.Inactive || state.IsLeaving():
			w.resting = append(w.resting, a.GetAccount())
		default:
			w.open = append(w.open, a.GetAccount())
		}
	}
	return nil
}

// apply gives the next accounts to agents.
func (w *advance) apply(size uint32) error {
	response, err := w.applyWave(w.scope(size))
	if err != nil {
		return err
	}
	w.id = response.GetWave()
	before := len(w.left)
	for _, r := range response.GetResults() {
		if w.left[r.GetAccount()] && !r.GetDone() {
			return fmt.Errorf("account %s: %s; run the same command again to resume", output.OneLine(r.GetAccount()),
				output.OneLine(r.GetReason()))
		}
		delete(w.left, r.GetAccount())
	}
	switch {
	case response.GetLeft() == 0:
		w.left = nil // what was not among the results is gone from Clouddriver
	case len(w.left) == before:
		return errors.New("no account could be migrated; run \"fairlead adopt\" to see why")
	}
	return nil
}

// moved is how many of the accounts that were ready have passed.
func (w *advance) moved() (n int) {
	for name := range w.ready {
		if w.passed[name] {
			n++
		}
	}
	return n
}

// report says how far it came, however it ended.
func (w *advance) report(plan *adminv1.PlanMigrationResponse, here int) error {
	out := w.c.OutOrStdout()
	if w.o.IsMachineReadable() {
		return w.o.Print(out, w.results(plan), func(io.Writer) {})
	}
	fmt.Fprintf(out, "%d of %d accounts migrated in %s (%d already migrated, %d blocked). Operations observed: %d.\n",
		w.moved(), len(w.ready), time.Since(w.began).Round(time.Second), here,
		len(plan.GetSteps())-len(w.ready)-here, w.operations)
	named := func(names []string, what string) {
		if len(names) > 0 {
			fmt.Fprintf(out, "%s %s: %s.\n", output.Pluralize(len(names), "account"), what,
				output.OneLine(output.TruncateList(slices.Sorted(slices.Values(names)))))
		}
	}
	named(w.open, "migrated but not yet verified")
	named(w.resting, "deactivated and served by Clouddriver")
	obstacles(out, plan.GetSteps())
	if w.id != 0 {
		fmt.Fprintf(out, "\nTo list the accounts: fairlead migrate armory --list --wave %d\nTo roll back: %s\n", w.id,
			w.command("--rollback --yes"))
	}
	return nil
}

// results are the report for programs: an account is done when agents serve it and nothing was wrong with it.
func (w *advance) results(plan *adminv1.PlanMigrationResponse) *adminv1.ApplyMigrationResponse {
	all := &adminv1.ApplyMigrationResponse{Wave: w.id, Left: uint32(len(w.left))}
	for _, s := range plan.GetSteps() {
		r := &adminv1.MigrationResult{Account: s.GetAccount()}
		switch name := s.GetAccount(); {
		case slices.Contains(w.open, name):
			r.Reason = "migrated but not yet verified"
		case slices.Contains(w.resting, name):
			r.Reason = "the account is deactivated"
		case w.passed[name] || s.GetVerdict() == "here":
			r.Done = true
		case s.GetProblem() != "":
			r.Reason = s.GetProblem() + ". Fix: " + s.GetFix()
		default:
			r.Reason = "not migrated yet"
		}
		all.Results = append(all.Results, r)
	}
	return all
}
