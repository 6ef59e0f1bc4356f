package main

import (
	"fmt"
	"io"
	"time"

	"github.com/spf13/cobra"

	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
)

func auditCommand(o *options) *cobra.Command {
	var limit uint32
	var before uint64
	list := &cobra.Command{
		Use:   "list",
		Short: "List audit trail entries, newest first",
		Example: `  # List the 50 most recent entries
  fairlead audit list

  # List the 100 entries before entry 1200
  fairlead audit list --before 1200 --limit 100`,
		Args: arguments(0, 0),
		RunE: func(c *cobra.Command, _ []string) error {
			answer, err := ask(o, c, api.ListAudit, &adminv1.ListAuditRequest{Limit: limit, Before: before})
			if err != nil {
				return err
			}
			return o.print(c.OutOrStdout(), answer, func(w io.Writer) {
				row(w, "ID", "TIME", "USER", "ROLE", "ADDRESS", "ACTION", "TARGET", "DETAIL", "OUTCOME")
				for _, e := range answer.GetEntries() {
					row(w, fmt.Sprint(e.GetId()), e.GetAt().AsTime().Format(time.RFC3339), e.GetActor(), e.GetRole(),
						e.GetRemoteAddress(), e.GetAction(), e.GetTarget(), e.GetDetail(), e.GetOutcome())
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

func keyCommand(o *options) *cobra.Command {
	rotate := &cobra.Command{
		Use:   "rotate",
		Short: "Re-encrypt stored secrets with the newest key in the key file",
		Args:  arguments(0, 0),
		Long: `Re-encrypt all stored secrets with the newest key in the key file. You can safely run the command
more than once. If a running bridge does not have the new key yet, the command fails.

To rotate the encryption key:

  1. Run "fairlead-bridge key add FILE" and distribute the file to every bridge.
  2. Run "fairlead key rotate".
  3. Run "fairlead-bridge key drop FILE" to remove the old key.`,
		Example: `  # Re-encrypt after every bridge has the new key file
  fairlead key rotate`,
		RunE: func(c *cobra.Command, _ []string) error {
			answer, err := ask(o, c, api.RotateKey, &adminv1.RotateKeyRequest{})
			if err != nil {
				return err
			}
			return o.print(c.OutOrStdout(), answer, func(w io.Writer) {
				fmt.Fprintf(w, "All secrets are now encrypted with key %s (%d re-encrypted).\n",
					answer.GetKeyId(), answer.GetSealed())
			})
		},
	}
	key := &cobra.Command{Use: "key", Short: "Manage the encryption key for stored secrets"}
	key.AddCommand(rotate)
	return key
}
