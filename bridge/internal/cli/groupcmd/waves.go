package groupcmd

import (
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/cli/output"
	"github.com/fairlead/fairlead/bridge/internal/operations/group/rollout"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
)

// This file prints the soak times and concurrency limits of waves.

func milliseconds(n uint32) time.Duration { return time.Duration(n) * time.Millisecond }

// describeWaveSettings returns a suffix such as " (10 at a time, soak 5m0s)", or "" if the wave has no settings.
func describeWaveSettings(wave *adminv1.Group_Wave) string {
	var settings []string
	if limit := int(wave.GetMaxConcurrent()); limit > 0 && limit < len(wave.GetAccounts()) {
		settings = append(settings, fmt.Sprintf("%d at a time", limit))
	}
	if wave.GetSoakMs() > 0 {
		settings = append(settings, "soak "+milliseconds(wave.GetSoakMs()).String())
	}
	if len(settings) == 0 {
		return ""
	}
	return " (" + strings.Join(settings, ", ") + ")"
}

func isSoaking(wave *adminv1.Rollout_Wave) bool {
	return slices.ContainsFunc(wave.GetMembers(), func(m *adminv1.Rollout_Member) bool {
		return m.GetState() == string(rollout.Soaking)
	})
}

func describeSoakLeft(wave *adminv1.Rollout_Wave) string {
	return rollout.DescribeSoakLeft(milliseconds(wave.GetSoakLeftMs()), milliseconds(wave.GetSoakMs()))
}

// printWaveSettings prints a row for each soak and concurrency limit of a rollout, and for each wave that was left out.
func printWaveSettings(w io.Writer, r *adminv1.Rollout) {
	for i, wave := range r.GetWaves() {
		if limit := int(wave.GetMaxConcurrent()); limit > 0 && limit < len(wave.GetMembers()) {
			output.PrintRow(w, "CONCURRENCY", fmt.Sprintf("wave %d: %d at a time", i+1, limit))
		}
		soak := milliseconds(wave.GetSoakMs()).String()
		switch {
		case wave.GetSoakMs() == 0:
			continue
		case isSoaking(wave):
			soak = describeSoakLeft(wave)
		case wave.GetSoakLeftMs() == 0:
			soak += ", completed"
		case isRunning(r):
			soak += ", not started"
		default:
			soak += ", not completed"
		}
		output.PrintRow(w, "SOAK", fmt.Sprintf("wave %d: %s", i+1, soak))
	}
	for _, warning := range r.GetWaveWarnings() {
		output.PrintRow(w, "WARNING", warning)
	}
}
