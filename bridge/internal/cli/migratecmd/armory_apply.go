package migratecmd

import (
	"fmt"
	"io"
	"time"

	"github.com/spf13/cobra"

	"github.com/fairlead/fairlead/bridge/internal/cli/cmdutil"
	"github.com/fairlead/fairlead/bridge/internal/cli/output"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
)

func (m *migrating) move(o *cmdutil.Options, c *cobra.Command) error {
	if _, err := m.gather(); err != nil {
		return err
	}
	d, err := newDriver(o, c)
	if err != nil {
		return err
	}
	response, err := d.applyWave(&m.scope)
	if err != nil {
		return d.explainInterrupted(err)
	}
	id := response.GetWave()
	var wave *adminv1.Wave
	if id != 0 {
		if wave, err = m.await(d, id); err != nil {
			return d.explainInterrupted(err)
		}
	}
	return report(o, c, response, wave)
}

// await waits until nothing of a wave is on its way, and says how far it is.
func (m *migrating) await(d *driver, id uint64) (*adminv1.Wave, error) {
	d.o.RetryReads = true
	began := time.Now()
	ticker := time.NewTicker(waveInterval)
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
		n := counted(wave.GetAccounts())
		d.showProgress(fmt.Sprintf("wave %d: %d usable, %d failed, %d pending… %s", id, n.usable, n.failed,
			n.waiting, time.Since(began).Round(time.Second)))
		if n.waiting == 0 {
			d.showProgress("")
		}
		if n.waiting == 0 || time.Since(began) >= m.wait {
			return wave, nil
		}
		if err := d.waitFor(ticker.C); err != nil {
			return nil, err
		}
	}
}

// report says what became of each account of a call, as it is now.
func report(o *cmdutil.Options, c *cobra.Command, applied *adminv1.ApplyMigrationResponse, wave *adminv1.Wave) error {
	now := map[string]*adminv1.WaveAccount{}
	for _, a := range wave.GetAccounts() {
		now[a.GetAccount()] = a
	}
	words, bad := map[string]string{}, 0
	for _, r := range applied.GetResults() {
		a := now[r.GetAccount()]
		// This wave had it once. The bridge has said what it is now: another wave's, or blocked.
		if a.GetTakenBack() && r.GetReason() != "" {
			a = nil
		}
		switch {
		case a != nil:
			result, reason := stands(a)
			if r.GetDone() || a.GetNote() != "" { // else the bridge has said what keeps it
				r.Reason = reason
			}
			words[r.GetAccount()] = result
			r.Done = r.GetDone() && (result == standsUsable || result == standsPrepared || result == standsStored)
		case r.GetDone():
			words[r.GetAccount()] = verdictLabel("here")
		default:
			words[r.GetAccount()] = "blocked"
		}
		if !r.GetDone() {
			bad++
		}
	}
	total := len(applied.GetResults())
	err := o.Print(c.OutOrStdout(), applied, func(w io.Writer) {
		if total == 0 {
			fmt.Fprintln(w, noArmoryAccounts)
			return
		}
		output.Row(w, "ACCOUNT", "RESULT", "LOCATION", "REASON")
		for _, r := range applied.GetResults() {
			output.Row(w, r.GetAccount(), words[r.GetAccount()], now[r.GetAccount()].GetPlace(), r.GetReason())
		}
		if wave != nil {
			n := counted(wave.GetAccounts())
			fmt.Fprintf(w, "\nWave %d: %d usable, %d stored, %d failed, %d pending.\nTo roll back: fairlead migrate armory --rollback --wave %[1]d --yes\n",
				wave.GetWave(), n.usable, n.stored, n.failed, n.waiting)
		}
	})
	if err == nil && total == 0 {
		return cmdutil.NewError(cmdutil.ExitNotFound, "no accounts were migrated")
	}
	if err == nil && bad > 0 {
		err = fmt.Errorf("%d of %d accounts are not migrated or not usable yet; run the same command again to resume", bad, total)
	}
	return err
}
