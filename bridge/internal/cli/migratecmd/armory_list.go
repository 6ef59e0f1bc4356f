package migratecmd

import (
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/fairlead/fairlead/bridge/internal/cli/cmdutil"
	"github.com/fairlead/fairlead/bridge/internal/cli/output"
	"github.com/fairlead/fairlead/bridge/internal/migrate/migration"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
)

func (m *armoryFlags) listWaves(o *cmdutil.Options, c *cobra.Command) error {
	d, err := newMigrationClient(o, c)
	if err != nil {
		return err
	}
	request := &adminv1.ListWavesRequest{}
	if m.waveID != 0 {
		request.Waves = []uint64{m.waveID}
	}
	response, err := d.listWaves(request)
	if err != nil {
		return err
	}
	waves := response.GetWaves()
	if m.waveID != 0 && len(waves) == 0 {
		return cmdutil.NewError(cmdutil.ExitNotFound, fmt.Sprintf("wave %d not found", m.waveID))
	}
	return o.Print(c.OutOrStdout(), response, func(w io.Writer) {
		if m.waveID != 0 {
			printWave(w, waves[0])
			return
		}
		printWaves(w, waves, time.Now())
	})
}

func printWaves(w io.Writer, waves []*adminv1.Wave, now time.Time) {
	if len(waves) == 0 {
		fmt.Fprintln(w, "No waves found. Run \"fairlead migrate armory --plan\" to see which accounts can be migrated.")
		return
	}
	output.PrintRow(w, "WAVE", "STARTED", "USER", "PATTERNS", "ACCOUNTS", "USABLE", "NOT READY", "ROLLED BACK")
	for _, wave := range waves {
		n := countStatuses(wave.GetAccounts())
		output.PrintRow(w, fmt.Sprint(wave.GetWave()), output.FormatAgo(wave.GetCreated(), now), wave.GetActor(),
			wavePatterns(wave), fmt.Sprint(len(wave.GetAccounts())),
			fmt.Sprint(n.usable+n.stored), fmt.Sprint(n.failed+n.pending), fmt.Sprint(n.rolledBack))
	}
}

// wavePatterns returns the account patterns of a wave as one string. It appends "(adopt)" if "fairlead adopt" created
// the wave.
func wavePatterns(w *adminv1.Wave) string {
	patterns := w.GetAccountsAsked()
	if len(patterns) > 0 && patterns[0] == migration.ClouddriverWaveMarker {
		return strings.Join(patterns[1:], ",") + " (adopt)"
	}
	return strings.Join(patterns, ",")
}

func printWave(w io.Writer, wave *adminv1.Wave) {
	output.PrintRow(w, "ACCOUNT", "RESULT", "STATE", "LOCATION", "REASON")
	for _, a := range wave.GetAccounts() {
		result, reason := accountStatus(a)
		output.PrintRow(w, a.GetAccount(), result, a.GetState(), a.GetPlace(), reason)
	}
}
