package accountcmd

import (
	"context"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/fairlead/fairlead/bridge/internal/admin/accounthealth"
	"github.com/fairlead/fairlead/bridge/internal/cli/cmdutil"
	"github.com/fairlead/fairlead/bridge/internal/core/config"
	"github.com/fairlead/fairlead/internal/english"
	"github.com/fairlead/fairlead/internal/glob"
	"github.com/fairlead/fairlead/internal/shell"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
)

func releaseCommand(o *cmdutil.Options) *cobra.Command {
	var yes bool
	var approved []string
	release := &cobra.Command{
		Use:   "release ACCOUNT",
		Short: `Move back an account that "fairlead adopt" did not move`,
		Long: `To move an account back to Clouddriver's built-in Kubernetes provider, use
"fairlead adopt --rollback". This older command also works for an account that "fairlead adopt" did
not move. Nothing in the cluster changes.

If Clouddriver has its own account with the same name, views and deploys keep working. The command
waits until the agent has finished its tasks and Clouddriver has polled the account. Without such
an account, the account and its cached resources are removed from Spinnaker.

Unlike "fairlead account remove", this command also prevents agents from adding the account again.
The account then has the state "released". To undo the command, run "fairlead account resume".`,
		Example: `  fairlead account release prod-eu --yes`,
		Args:    cmdutil.RangeArgs(1, 1),
		RunE: func(c *cobra.Command, args []string) error {
			cmdutil.WarnAboutGroups(o, c, args[0])
			if !yes {
				return cmdutil.UsageErrorf("releasing account %q blocks agents from serving it; "+
					"add --yes to confirm",
					args[0])
			}
			response, err := cmdutil.Call(o, c, cmdutil.AdminClient.ReleaseAccount,
				&adminv1.ReleaseAccountRequest{Name: args[0], Approve: approved})
			if err != nil {
				return err
			}
			return o.Print(c.OutOrStdout(), response, func(w io.Writer) {
				result := "Released account " + args[0] + describeDeletedRows(o, c, response)
				if cmdutil.IsBuiltInReturn(response.GetBuiltInReturn()) {
					result = "Moved account " + args[0] + " back"
				}
				fmt.Fprintf(w, "%s. To undo, run \"fairlead account resume %s\".\n", result, shell.Quote(args[0]))
				cmdutil.PrintBuiltInReturn(w, args[0], response)
			})
		},
	}
	release.Flags().BoolVar(&yes, "yes", false, "confirm the release")
	cmdutil.ApproveVar(release.Flags(), &approved)
	return release
}

// removalResponse is the response to a release or a removal.
type removalResponse interface {
	GetRowsDeleted() uint64
	GetBuiltInReturn() string
}

// describeDeletedRows returns a clause such as " and deleted 3 cache rows". It returns "" if a built-in account keeps
// the rows, and in polling mode, in which the bridge has no rows.
func describeDeletedRows(o *cmdutil.Options, c *cobra.Command, response removalResponse) string {
	if cmdutil.IsBuiltInReturn(response.GetBuiltInReturn()) {
		return ""
	}
	rows := response.GetRowsDeleted()
	if rows == 0 {
		// The change has succeeded, and the count is correct in both modes, so an error is not reported.
		status, err := cmdutil.Call(o, c, cmdutil.AdminClient.GetStatus, &adminv1.GetStatusRequest{})
		if err == nil && status.GetCacheMode() == config.CacheModePolling {
			return ""
		}
	}
	return " and deleted " + english.Pluralize(int(rows), "cache row")
}

func resumeCommand(o *cmdutil.Options) *cobra.Command {
	return &cobra.Command{
		Use:   "resume ACCOUNT...",
		Short: "Resume caching for paused or released accounts",
		Long: `Resume caching for paused or released accounts. Each account is cached again by the agent that
declares it. When caching is complete, the cache entries written by the built-in Kubernetes provider
are deleted.

ACCOUNT is a name or a pattern, in which * matches any characters.`,
		Example: `  fairlead account resume prod-eu
  fairlead account resume 'prod-*'`,
		Args: cmdutil.RangeArgs(1, cmdutil.MaxArgs),
		RunE: func(c *cobra.Command, args []string) error {
			client, err := o.Client()
			if err != nil {
				return err
			}
			return forEachAccount(c.Context(), client, args, []string{"paused", "released"}, func(name string) error {
				response, err := client.ResumeAccount(c.Context(), &adminv1.ResumeAccountRequest{Name: name})
				if err != nil {
					return err
				}
				return o.Print(c.OutOrStdout(), response, func(w io.Writer) {
					fmt.Fprintf(w, "Resumed account %s. Caching starts as soon as its agent is connected.\n", name)
				})
			})
		},
	}
}

// hasAnyState reports whether a pattern for one of the states selects an account. A large fleet always has a few
// reconnecting accounts, so the result must not depend on a reconnect.
func hasAnyState(a *adminv1.Account, states []string) bool {
	if accounthealth.StateOf(a) == accounthealth.StateReturning {
		return false // Only its name may cancel a return.
	}
	if a.GetPaused() && slices.Contains(states, "paused") {
		return true
	}
	isBetweenSessions := a.GetState() == "stale" && accounthealth.ForAccount(a) != accounthealth.Disconnected
	if isBetweenSessions {
		return slices.Contains(states, "connected")
	}
	return slices.Contains(states, a.GetState())
}

// forEachAccount calls fn for each account name in args, and stops at the first error. An argument can also be a
// pattern. A pattern matches only the accounts whose state is listed in states.
func forEachAccount(ctx context.Context, client cmdutil.AdminClient, args, states []string,
	fn func(name string) error) error {
	names := slices.Clone(args)
	if slices.ContainsFunc(args, isPattern) {
		response, err := client.ListAccounts(ctx, &adminv1.ListAccountsRequest{})
		if err != nil {
			return err
		}
		names = slices.DeleteFunc(names, isPattern)
		for _, a := range response.GetAccounts() {
			matched := slices.ContainsFunc(args, func(p string) bool {
				return isPattern(p) && glob.Match(p, a.GetName())
			})
			if matched && hasAnyState(a, states) && !slices.Contains(args, a.GetName()) {
				names = append(names, a.GetName())
			}
		}
		if len(names) == 0 {
			return cmdutil.NewError(cmdutil.ExitNotFound, fmt.Sprintf("no %s account matches %s",
				strings.ReplaceAll(strings.Join(states, " or "), "stale", "disconnected"), strings.Join(args, ", ")))
		}
	}
	for _, name := range names {
		if err := fn(name); err != nil {
			return err
		}
	}
	return nil
}

func isPattern(name string) bool { return strings.Contains(name, "*") }

func pauseCommand(o *cmdutil.Options) *cobra.Command {
	return &cobra.Command{
		Use:   "pause ACCOUNT",
		Short: "Pause cache updates for an account",
		Long: `Pause cache updates for an account on all bridges, until you run "fairlead account resume". When you
resume the account, its entire cache is compared with the cluster.

Unlike "fairlead account remove", this command deletes nothing. Spinnaker continues to show the last
cached state of the account, and you can still deploy to it. To block deployments, use
"fairlead freeze".`,
		Example: `  fairlead account pause prod-eu`,
		Args:    cmdutil.RangeArgs(1, 1),
		RunE: func(c *cobra.Command, args []string) error {
			response, err := cmdutil.Call(o, c, cmdutil.AdminClient.PauseAccount,
				&adminv1.PauseAccountRequest{Name: args[0]})
			if err != nil {
				return err
			}
			return o.Print(c.OutOrStdout(), response, func(w io.Writer) {
				fmt.Fprintf(w, "Paused cache updates for account %s. To resume, run \"fairlead account resume %s\".\n",
					args[0], shell.Quote(args[0]))
			})
		},
	}
}
