// Package auditcmd implements "fairlead audit", which reads the audit log.
package auditcmd

import (
	"fmt"
	"io"
	"time"

	"github.com/spf13/cobra"

	"github.com/fairlead/fairlead/bridge/internal/cli/cmdutil"
	"github.com/fairlead/fairlead/bridge/internal/cli/output"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
)

// NewCommand returns the "audit" command.
func NewCommand(o *cmdutil.Options) *cobra.Command {
	var limit uint32
	var before uint64
	list := &cobra.Command{
		Use:   "list",
		Short: "List audit trail entries, newest first",
		Example: `  # List the 50 most recent entries
  fairlead audit list

  # List the 100 entries before entry 1200, with complete details
  fairlead audit list --before 1200 --limit 100 -o wide`,
		Args: cmdutil.RangeArgs(0, 0),
		RunE: func(c *cobra.Command, _ []string) error {
			response, err := cmdutil.Call(o, c, cmdutil.AdminClient.ListAudit, &adminv1.ListAuditRequest{Limit: limit,
				Before: before})
			if err != nil {
				return err
			}
			return o.Print(c.OutOrStdout(), response, func(w io.Writer) {
				if o.IsTerminal(c.OutOrStdout()) && !o.IsWide() {
					printNarrow(w, response.GetEntries())
					return
				}
				output.PrintRow(w, "ID", "TIME", "USER", "ROLE", "ADDRESS", "ACTION", "TARGET", "DETAIL", "OUTCOME")
				for _, e := range response.GetEntries() {
					output.PrintRow(w, fmt.Sprint(e.GetId()), e.GetAt().AsTime().Format(time.RFC3339), e.GetActor(),
						e.GetRole(), e.GetRemoteAddress(), e.GetAction(), e.GetTarget(), e.GetDetail(), e.GetOutcome())
				}
			})
		},
	}
	list.Flags().Uint32Var(&limit, "limit", 50, "maximum number of entries")
	list.Flags().Uint64Var(&before, "before", 0, "list only entries older than this ID")
	audit := &cobra.Command{Use: "audit", Short: "Show the audit trail"}
	audit.AddCommand(list)
	return audit
}

// printNarrow prints the main columns. It shortens free text, because one long cell widens every row.
func printNarrow(w io.Writer, entries []*adminv1.AuditEntry) {
	const maxTargetWidth, maxOutcomeWidth, maxDetailWidth = 16, 12, 24
	output.PrintRow(w, "ID", "TIME", "USER", "ACTION", "TARGET", "OUTCOME", "DETAIL")
	for _, e := range entries {
		output.PrintRow(w, fmt.Sprint(e.GetId()), output.FormatAgo(e.GetAt(), time.Now()), e.GetActor(), e.GetAction(),
			output.Truncate(e.GetTarget(), maxTargetWidth), output.Truncate(e.GetOutcome(), maxOutcomeWidth),
			output.Truncate(e.GetDetail(), maxDetailWidth))
	}
}
