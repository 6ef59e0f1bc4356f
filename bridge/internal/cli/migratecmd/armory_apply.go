package migratecmd

import (
	"cmp"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"google.golang.org/protobuf/proto"

	"github.com/fairlead/fairlead/bridge/internal/cli/cmdutil"
	"github.com/fairlead/fairlead/bridge/internal/cli/output"
	"github.com/fairlead/fairlead/internal/reasoncode"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
)

func (m *armoryFlags) runApply(o *cmdutil.Options, c *cobra.Command) error {
	if _, err := m.loadFiles(); err != nil {
		return err
	}
	d, err := newMigrationClient(o, c)
	if err != nil {
		return err
	}
	plan, err := m.fetchComparedPlan(d)
	if err != nil {
		return err
	}
	var comparisons strings.Builder
	printComparisons(&comparisons, plan.GetSteps())
	if comparisons.Len() > 0 {
		fmt.Fprintln(o.StatusWriter(c), comparisons.String())
	}

	response, err := m.applyInBatches(d, plan)
	if err != nil {
		return d.addResumeHintIfInterrupted(err)
	}
	deadline := time.Now().Add(m.waitTimeout)
	id := response.GetWave()
	var wave *adminv1.Wave
	if id != 0 {
		if wave, err = m.waitForWave(d, id); err != nil {
			return d.addResumeHintIfInterrupted(err)
		}
	}
	if m.scope.GetPrepare() {
		return printApplyResults(o, c, response, wave, nil)
	}

	unconfirmed, err := d.waitForConfirmation(response.GetResults(), deadline)
	if err != nil {
		return d.addResumeHintIfInterrupted(err)
	}
	return printApplyResults(o, c, response, wave, unconfirmed)
}

// applyInBatches migrates the accounts of a plan as one wave. The bridge compares each account again, so a single
// request for all accounts could time out.
func (m *armoryFlags) applyInBatches(d *migrationClient,
	plan *adminv1.PlanMigrationResponse) (*adminv1.ApplyMigrationResponse, error) {
	defer d.showProgress("")
	all := &adminv1.ApplyMigrationResponse{}
	for batch := range slices.Chunk(plan.GetSteps(), comparisonBatchSize) {
		d.showProgress(fmt.Sprintf("migrating accounts (%d of %d)", len(all.GetResults()), len(plan.GetSteps())))
		scope := proto.CloneOf(&m.scope)
		for _, step := range batch {
			scope.Only = append(scope.Only, step.GetAccount())
		}
		response, err := d.applyWave(scope)
		if err != nil {
			return nil, err
		}
		all.Wave = cmp.Or(response.GetWave(), all.GetWave())
		all.Results = append(all.Results, response.GetResults()...)
	}
	return all, nil
}

// waitForWave shows progress until no account of the wave is pending or --wait expires.
func (m *armoryFlags) waitForWave(d *migrationClient, id uint64) (*adminv1.Wave, error) {
	d.opts.RetryReads = true
	start := time.Now()
	ticker := time.NewTicker(wavePollInterval)
	defer ticker.Stop()
	for {
		response, err := d.listWaves(&adminv1.ListWavesRequest{Waves: []uint64{id}})
		if err != nil {
			return nil, err
		}
		if len(response.GetWaves()) == 0 {
			return nil, fmt.Errorf("wave %d no longer exists", id)
		}
		wave := response.GetWaves()[0]
		n := countStatuses(wave.GetAccounts())
		d.showProgress(fmt.Sprintf("wave %d: %d usable, %d failed, %d pending… %s", id, n.usable, n.failed,
			n.pending, time.Since(start).Round(time.Second)))
		if n.pending == 0 {
			d.showProgress("")
		}
		if n.pending == 0 || time.Since(start) >= m.waitTimeout {
			return wave, nil
		}
		if err := d.waitForTimer(ticker.C); err != nil {
			return nil, err
		}
	}
}

// printApplyResults prints the current status of each account in the response.
func printApplyResults(o *cmdutil.Options, c *cobra.Command, applied *adminv1.ApplyMigrationResponse,
	wave *adminv1.Wave, unconfirmed map[string]*adminv1.WaveAccount) error {
	current := map[string]*adminv1.WaveAccount{}
	for _, a := range wave.GetAccounts() {
		a.Unconfirmed = unconfirmed[a.GetAccount()].GetUnconfirmed()
		current[a.GetAccount()] = a
	}
	maps.Copy(current, unconfirmed)
	labels, failed := map[string]string{}, 0
	for _, r := range applied.GetResults() {
		a := current[r.GetAccount()]
		// The account may have been rolled back from this wave and then blocked or migrated in another wave. In that
		// case, its status in this wave is outdated, so keep the reason from the ApplyMigration response.
		if a.GetTakenBack() && r.GetReason() != "" {
			a = nil
		}
		switch {
		case a != nil:
			result, reason := accountStatus(a)
			// For a failed account without a note in the wave, keep the reason from the response.
			if r.GetDone() || a.GetNote() != "" {
				r.Reason = reason
			}
			labels[r.GetAccount()] = result
			r.Done = r.GetDone() && (result == statusUsable || result == statusPrepared || result == statusStored)
			if !r.GetDone() {
				r.ReasonCode = cmp.Or(r.GetReasonCode(), a.GetReasonCode(), string(reasoncode.NotReady))
			}
		case r.GetDone():
			labels[r.GetAccount()] = wordMigrated
		default:
			labels[r.GetAccount()] = "blocked"
		}
		if !r.GetDone() {
			failed++
		}
	}
	total := len(applied.GetResults())
	err := o.Print(c.OutOrStdout(), applied, func(w io.Writer) {
		if total == 0 {
			fmt.Fprintln(w, noArmoryAccountsMessage)
			return
		}
		output.PrintRow(w, "ACCOUNT", "RESULT", "LOCATION", "REASON")
		for _, r := range applied.GetResults() {
			output.PrintRow(w, r.GetAccount(), labels[r.GetAccount()], current[r.GetAccount()].GetPlace(),
				r.GetReason())
		}
		if len(wave.GetAccounts()) > 0 {
			n := countStatuses(wave.GetAccounts())
			fmt.Fprintf(w, "\nWave %d: %d usable, %d stored, %d failed, %d pending.\nTo roll back: fairlead migrate armory --rollback --wave %[1]d --yes\n",
				wave.GetWave(), n.usable, n.stored, n.failed, n.pending)
		}
	})
	if err == nil && total == 0 {
		return cmdutil.NewError(cmdutil.ExitNotFound, "no accounts were migrated")
	}
	if err == nil && slices.ContainsFunc(applied.GetResults(), isDenied) {
		return cmdutil.NewError(cmdutil.ExitDenied,
			fmt.Sprintf("%d of %d accounts are not migrated or not usable yet; %s", failed, total, deniedHelp))
	}
	if err == nil && failed > 0 {
		err = fmt.Errorf("%d of %d accounts are not migrated or not usable yet; run the same command again to resume", failed, total)
	}
	return err
}
