package groupcmd

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/fairlead/fairlead/bridge/internal/cli/cmdutil"
	"github.com/fairlead/fairlead/bridge/internal/cli/output"
	"github.com/fairlead/fairlead/internal/english"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
)

func groupSyncCommand(o *cmdutil.Options) *cobra.Command {
	request := &adminv1.SyncGroupRequest{}
	sync := &cobra.Command{
		Use:   "sync GROUP",
		Short: "Sync member clusters to the group's last deployed state",
		Long: `Sync member clusters to the group's last deployed state. Use this command to update clusters that
were skipped or that joined the group after a deployment. See docs/groups/syncs.md.

A sync runs as a rollout and can take several minutes. The rollout starts with a dry run on every
cluster that is out of sync. It then updates those clusters in waves, and waits for the workloads in
each wave to become healthy and to pass the verification Jobs of their deploy. If the command is
interrupted or loses its connection, the rollout stops, and is not rolled back. A terminal shows the
progress of each wave.

A sync creates missing resources and updates those that are older than the group's last deploy. It
skips manual edits, deploys that are or may be newer, and a release that no other member runs
anymore, unless you pass --overwrite. It never repeats a delete, and always skips resources whose
stored state is outdated, for example after an undo or a stopped rollout. The output names the cause
and the next step.

The exit code is 0 only if the selected clusters are in sync afterward, or would be for --dry-run.
After an undo, a resource is in sync if it is the same in all of them.`,
		Example: `  fairlead group sync eu-shops --dry-run
  fairlead group sync eu-shops --account shop-eu-18
  fairlead group sync eu-shops --account shop-eu-18 --overwrite`,
		Args: cmdutil.RangeArgs(1, 1),
		RunE: func(c *cobra.Command, args []string) error {
			request.Group = args[0]
			o.ProgressMessage = "syncing group " + args[0]
			stopProgress := func() {}
			if o.IsTerminal(c.ErrOrStderr()) && !request.GetDryRun() {
				stopProgress = followSyncs(c.Context(), o, c.ErrOrStderr(), args[0])
			}
			// The call has no deadline, because a deadline would stop the rollout.
			response, err := cmdutil.Call(o, c, cmdutil.AdminClient.SyncGroup, request)
			stopProgress()
			if !request.GetDryRun() {
				err = ExplainInterruption(o, args[0], err)
			}
			if err != nil {
				return err
			}
			err = o.Print(c.OutOrStdout(), response, func(w io.Writer) { printSyncResult(w, response, request) })
			if err = errors.Join(err, syncError(response, request)); err == nil && !request.GetDryRun() {
				warnBehind(o, c, request.GetGroup()) // Other members can still be behind.
			}
			return err
		},
	}
	sync.Flags().StringArrayVar(&request.Accounts, "account", nil, "sync only this account; can be repeated")
	sync.Flags().BoolVar(&request.DryRun, "dry-run", false,
		"show what is out of sync and validate it in each cluster, without changing anything")
	sync.Flags().BoolVar(&request.Overwrite, "overwrite", false,
		"also replace manual edits and changes that are newer than the group's last deploy")
	return sync
}

// syncError returns an error if the rollout failed or an account is still out of sync.
func syncError(r *adminv1.SyncGroupResponse, request *adminv1.SyncGroupRequest) error {
	if r.GetError() != "" {
		lines := strings.Split(r.GetError(), "\n")
		for i, line := range lines {
			lines[i] = output.OneLine(line)
		}
		return errors.New("sync failed: " + strings.Join(lines, "\n  "))
	}
	var failed []string
	hasProblem := func(l *adminv1.SyncGroupResponse_Lacking) bool { return l.GetProblem() != "" }
	for _, a := range r.GetAccounts() {
		if slices.ContainsFunc(a.GetLacked(), hasProblem) {
			failed = append(failed, a.GetName())
		}
	}
	if len(failed) > 0 {
		return fmt.Errorf("%s of group %s cannot be synced completely: %s", english.Pluralize(len(failed), "cluster"),
			request.GetGroup(), output.OneLine(english.List(failed, 5)))
	}
	return nil
}

// printSyncResult prints the resources that were out of sync and the result for each resource.
func printSyncResult(w io.Writer, r *adminv1.SyncGroupResponse, request *adminv1.SyncGroupRequest) {
	inSync, hasRows := 0, false
	for _, a := range r.GetAccounts() {
		if len(a.GetLacked()) == 0 {
			inSync++
		}
		for _, l := range a.GetLacked() {
			if slices.Contains(r.GetOutdated(), l.GetObject()) {
				continue
			}
			if !hasRows {
				output.PrintRow(w, "ACCOUNT", "RESOURCE", "STATUS", "RESULT")
				hasRows = true
			}
			status, result := describeSync(l, request.GetDryRun())
			output.PrintRow(w, a.GetName(), formatKeys(l.GetObject()), status, result)
		}
	}
	if hasRows {
		fmt.Fprintln(w)
	}
	fmt.Fprintf(w, "%d of %s already in sync (%s)", inSync, english.Pluralize(len(r.GetAccounts()), "cluster"),
		english.Pluralize(int(r.GetObjects())-len(r.GetOutdated()), "resource"))
	if len(r.GetOutdated()) == 0 {
		fmt.Fprintln(w, ".")
		return
	}
	fmt.Fprintf(w, "; skipped %s:\n", english.Pluralize(len(r.GetOutdated()), "outdated resource"))
	printOutdatedCauses(w, r)
}

// describeSync returns the state of a resource before the sync, and what the sync did.
func describeSync(l *adminv1.SyncGroupResponse_Lacking, isDryRun bool) (status, result string) {
	switch {
	case l.GetMissing():
		status, result = "missing", "created"
	case l.GetUnverified():
		status, result = "unverified", "verified"
	case l.GetDiffers():
		status, result = "different", "updated"
	default:
		status = "unknown"
	}
	if isDryRun {
		result = "would be " + result
	}
	return status, cmp.Or(l.GetProblem(), result)
}

// printOutdatedCauses prints one line for each cause, with the resources that it applies to.
func printOutdatedCauses(w io.Writer, r *adminv1.SyncGroupResponse) {
	const unknownCause = "it changed after its last deploy, or no member runs it; deploy the version that you want"
	keysByCause := map[string][]string{}
	for _, key := range r.GetOutdated() {
		cause := cmp.Or(r.GetOutdatedCauses()[key], unknownCause)
		keysByCause[cause] = append(keysByCause[cause], key)
	}
	for _, cause := range slices.Sorted(maps.Keys(keysByCause)) {
		fmt.Fprintf(w, "  %s: %s\n", output.OneLine(formatKeys(keysByCause[cause]...)), output.OneLine(cause))
	}
}

// formatKeys names resources as diff.FormatRef does. A key differs from that form only by its empty namespace.
func formatKeys(keys ...string) string {
	return strings.ReplaceAll(strings.Join(keys, ", "), "//", "/")
}
