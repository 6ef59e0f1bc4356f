package migratecmd

import (
	"fmt"
	"io"
	"os"
	"time"

	"connectrpc.com/connect"
	"github.com/spf13/cobra"

	"github.com/fairlead/fairlead/bridge/internal/cli/cmdutil"
	"github.com/fairlead/fairlead/bridge/internal/cli/output"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
	"github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1/adminv1connect"
)

// How an account of a wave stands, in words for tables.
const (
	standsUsable   = "usable"
	standsPrepared = "prepared"
	standsStored   = "stored"
	standsFailed   = "failed"
	standsWaiting  = "pending"
	standsBack     = "rolled back"
)

// stands tells how an account of a wave is, and why.
func stands(a *adminv1.WaveAccount) (result, reason string) {
	switch {
	case a.GetTakenBack():
		return standsBack, a.GetNote()
	case a.GetNote() != "":
		return standsFailed, a.GetNote()
	case a.GetState() == "ACTIVE" && a.GetPrepared():
		return standsPrepared, a.GetReason()
	case a.GetState() == "ACTIVE":
		return standsUsable, a.GetReason()
	case a.GetIntent() == "store" && a.GetState() == "INACTIVE":
		return standsStored, "the account was INACTIVE before the migration and stays INACTIVE"
	case a.GetState() == "":
		return standsFailed, "the account was removed, or the wave stopped before reaching it; run the same command again to retry"
	case a.GetState() == "FAILED" || a.GetState() == "ORPHANED" || a.GetState() == "INACTIVE" ||
		a.GetState() == "DELETE_FAILED":
		return standsFailed, a.GetReason()
	}
	return standsWaiting, a.GetReason()
}

// tally counts accounts of a wave.
type tally struct{ usable, stored, failed, waiting, back int }

func counted(accounts []*adminv1.WaveAccount) (n tally) {
	for _, a := range accounts {
		switch result, _ := stands(a); result {
		case standsUsable, standsPrepared:
			n.usable++
		case standsStored:
			n.stored++
		case standsFailed:
			n.failed++
		case standsBack:
			n.back++
		default:
			n.waiting++
		}
	}
	return n
}

func (m *migrating) move(o *cmdutil.Options, c *cobra.Command) error {
	if _, err := m.gather(); err != nil {
		return err
	}
	client, err := o.Client()
	if err != nil {
		return err
	}
	response, err := client.ApplyMigration(c.Context(),
		connect.NewRequest(&adminv1.ApplyMigrationRequest{Scope: &m.scope}))
	if err != nil {
		return again(o, err)
	}
	id := response.Msg.GetWave()
	var wave *adminv1.Wave
	if id != 0 {
		if wave, err = m.await(o, c, client, id); err != nil {
			return again(o, err)
		}
	}
	return report(o, c, response.Msg, wave)
}

// waveInterval is how often a wave is looked at.
const waveInterval = time.Second

// await waits until nothing of a wave is on its way, and says how far it is.
func (m *migrating) await(o *cmdutil.Options, c *cobra.Command, client adminv1connect.AdminServiceClient,
	id uint64) (*adminv1.Wave, error) {
	o.RetryReads = true
	began := time.Now()
	ticker := time.NewTicker(waveInterval)
	defer ticker.Stop()
	for {
		response, err := client.ListWaves(c.Context(),
			connect.NewRequest(&adminv1.ListWavesRequest{Waves: []uint64{id}}))
		if err != nil {
			return nil, err
		}
		if len(response.Msg.GetWaves()) == 0 {
			return nil, fmt.Errorf("wave %d no longer exists", id)
		}
		wave := response.Msg.GetWaves()[0]
		n := counted(wave.GetAccounts())
		if o.IsTerminal(os.Stderr) {
			fmt.Fprintf(os.Stderr, "\r\x1b[Kwave %d: %d usable, %d failed, %d pending… %s", id, n.usable, n.failed,
				n.waiting, time.Since(began).Round(time.Second))
			if n.waiting == 0 {
				fmt.Fprint(os.Stderr, "\r\x1b[K")
			}
		}
		if n.waiting == 0 || time.Since(began) >= m.wait {
			return wave, nil
		}
		select {
		case <-c.Context().Done():
			return nil, c.Context().Err()
		case <-ticker.C:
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
