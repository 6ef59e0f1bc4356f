package cacmd

import (
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/cli/output"
	"github.com/fairlead/fairlead/internal/english"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
)

func printCAs(w io.Writer, m *adminv1.ReplaceAuthorityResponse) {
	output.PrintRow(w, "Active CA", m.GetPin())
	if m.GetNextPin() != "" {
		output.PrintRow(w, "Next CA", m.GetNextPin())
	}
	if previous := m.GetFormerPins(); len(previous) > 0 {
		output.PrintRow(w, "Previous CA (still trusted)", strings.Join(previous, " "))
	}
	if m.GetRollbackPin() != "" {
		output.PrintRow(w, "To undo", "fairlead ca rollback")
	}
	if m.GetProgress().GetStep() != "" {
		printProgress(w, m.GetProgress(), time.Now())
	}
}

// printProgress prints the next step of a rotation, and the clients that are not ready for it.
func printProgress(w io.Writer, progress *adminv1.RotationProgress, now time.Time) {
	next := "fairlead ca activate"
	if progress.GetStep() == "finish" {
		next = "fairlead ca retire"
	}
	if progress.GetNotBefore().AsTime().After(now) {
		next += " (" + output.FormatUntil(progress.GetNotBefore(), now) + ")"
	}
	output.PrintRow(w, "Next step", next)
	all := progress.GetClients()
	pending := pendingClients(progress)
	output.PrintRow(w, "Ready", fmt.Sprintf("%d of %s", len(all)-len(pending), english.Pluralize(len(all), "client")))
	if len(pending) > 0 {
		fmt.Fprintln(w)
		printClients(w, pending)
	}
}

// printForcedClients prints the clients that were not ready for a step that ran with --force.
func printForcedClients(w io.Writer, progress *adminv1.RotationProgress) {
	if pending := pendingClients(progress); len(pending) > 0 {
		fmt.Fprintln(w, "\nWarning: Clients that are not ready are locked out when they reconnect. "+
			"Unverified clients may be locked out too.")
		printClients(w, pending)
	}
}

// pendingClients returns the clients that are not known to be ready.
func pendingClients(progress *adminv1.RotationProgress) []*adminv1.RotationProgress_Client {
	return slices.DeleteFunc(slices.Clone(progress.GetClients()), func(c *adminv1.RotationProgress_Client) bool {
		return c.GetState() == adminv1.RotationProgress_STATE_READY
	})
}

func printClients(w io.Writer, pending []*adminv1.RotationProgress_Client) {
	output.PrintRow(w, "CLIENT", "ACCOUNTS", "STATE", "REASON")
	for _, c := range pending {
		state := "unverified"
		if c.GetState() == adminv1.RotationProgress_STATE_NOT_READY {
			state = "not ready"
		}
		output.PrintRow(w, c.GetName(), output.TruncateList(c.GetAccounts()), state, c.GetReason())
	}
}
