package groupcmd

import (
	"fmt"
	"io"
	"strings"

	"github.com/fairlead/fairlead/bridge/internal/cli/output"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/rolloutview"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
)

// This file prints the soak times and concurrency limits of waves.

// describeWaveSettings returns a suffix such as " (10 at a time, soak 5m0s)", or "" if the wave has no settings.
func describeWaveSettings(wave *adminv1.Group_Wave) string {
	var settings []string
	if limit := int(wave.GetMaxConcurrent()); limit > 0 && limit < len(wave.GetAccounts()) {
		settings = append(settings, fmt.Sprintf("%d at a time", limit))
	}
	if wave.GetSoakMs() > 0 {
		settings = append(settings, "soak "+rolloutview.Milliseconds(wave.GetSoakMs()).String())
	}
	if len(settings) == 0 {
		return ""
	}
	return " (" + strings.Join(settings, ", ") + ")"
}

// printWaveSettings prints a row for each soak and concurrency limit of a rollout, and for each wave that was left out.
func printWaveSettings(w io.Writer, r *adminv1.Rollout) {
	for i, wave := range r.GetWaves() {
		if limit := int(wave.GetMaxConcurrent()); limit > 0 && limit < len(wave.GetMembers()) {
			output.PrintRow(w, "CONCURRENCY", fmt.Sprintf("wave %d: %d at a time", i+1, limit))
		}
		if wave.GetSoakMs() > 0 {
			output.PrintRow(w, "SOAK", fmt.Sprintf("wave %d: %s", i+1, rolloutview.DescribeSoak(r, wave)))
		}
	}
	for _, warning := range r.GetWaveWarnings() {
		output.PrintRow(w, "WARNING", warning)
	}
}
