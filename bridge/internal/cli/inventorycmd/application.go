package inventorycmd

import (
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/fairlead/fairlead/bridge/internal/cli/cmdutil"
	"github.com/fairlead/fairlead/bridge/internal/cli/output"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
)

// NewApplicationCommand returns the "application" command.
func NewApplicationCommand(o *cmdutil.Options) *cobra.Command {
	application := &cobra.Command{Use: "application", Aliases: []string{"applications", "app", "apps"},
		Short: "Show the health and image versions of applications"}
	application.AddCommand(listCommand(o), showCommand(o))
	return application
}

func listCommand(o *cmdutil.Options) *cobra.Command {
	q, request := &query{o: o}, &adminv1.ListApplicationHealthRequest{}
	list := &cobra.Command{
		Use:     "list [TEXT]",
		Aliases: []string{"ls"},
		Short:   "List applications with their health",
		Long: `List the applications whose names contain TEXT, the least healthy first. An application has the
health of its worst workload in any account.` + completenessHelp,
		Example: `  fairlead application list --unhealthy
  fairlead application list --account prod-eu -o json`,
		Args: cmdutil.RangeArgs(0, 1),
		RunE: func(c *cobra.Command, args []string) error {
			request.Contains, request.Account, request.Limit = strings.Join(args, ""), q.account, q.limit
			r, err := call(q, c, cmdutil.AdminClient.ListApplicationHealth, request)
			if err != nil {
				return err
			}
			defer warnIfTruncated(c, len(r.GetApplications()), r.GetTotal(), "applications")
			return q.print(c, r, r.GetStatus(), output.Names(r.GetApplications(), (*adminv1.ApplicationHealth).GetName),
				func(w io.Writer) { printApplications(w, r.GetApplications()) })
		},
	}
	list.Flags().BoolVar(&request.Unhealthy, "unhealthy", false, "list only failed and degraded applications")
	q.addFlags(list, maxLimit, "applications")
	return cmdutil.WithNameOutput(list)
}

func printApplications(w io.Writer, applications []*adminv1.ApplicationHealth) {
	if len(applications) == 0 {
		fmt.Fprintln(w, "No matching applications.")
		return
	}
	output.PrintRow(w, "APPLICATION", "HEALTH", "ACCOUNTS", "REASON")
	for _, a := range applications {
		reason := a.GetReason()
		if reason != "" {
			reason = a.GetAccount() + ": " + reason
		}
		output.PrintRow(w, a.GetName(), a.GetHealth(), formatCounts(a.GetAccounts()), reason)
	}
}

func formatCounts(c *adminv1.HealthCounts) string {
	var parts []string
	add := func(n uint32, health string) {
		if n > 0 {
			parts = append(parts, fmt.Sprintf("%d %s", n, health))
		}
	}
	add(c.GetFailed(), "failed")
	add(c.GetDegraded(), "degraded")
	add(c.GetProgressing(), "progressing")
	add(c.GetStale(), "stale")
	add(c.GetHealthy(), "healthy")
	return strings.Join(parts, ", ")
}

func showCommand(o *cmdutil.Options) *cobra.Command {
	q := &query{o: o}
	show := &cobra.Command{
		Use:     "show APPLICATION",
		Aliases: []string{"get"},
		Short:   "Show which image versions of an application run where",
		Long: `Show an application's clusters, grouped by image version and health, with the outliers first.
With "-o wide", each cluster has its own row.` + completenessHelp,
		Example: `  fairlead application show storefront
  fairlead application show storefront -o json`,
		Args: cmdutil.RangeArgs(1, 1),
		RunE: func(c *cobra.Command, args []string) error {
			r, err := call(q, c, cmdutil.AdminClient.GetApplicationVersions,
				&adminv1.GetApplicationVersionsRequest{Name: args[0], Account: q.account, Limit: q.limit})
			if err != nil {
				return err
			}
			if len(r.GetGroups()) == 0 && r.GetStatus().GetComplete() {
				return cmdutil.NewError(cmdutil.ExitNotFound, fmt.Sprintf(
					`application %q has no cached workloads in the selected accounts; run "fairlead application list"`,
					args[0]))
			}
			for _, g := range r.GetGroups() {
				warnIfTruncated(c, len(g.GetWorkloads()), g.GetTotalAccounts(), "clusters with "+g.GetVersion())
			}
			if int(r.GetTotalGroups()) > len(r.GetGroups()) {
				cmdutil.Warnf(c, "showing the first %d of %d groups", len(r.GetGroups()), r.GetTotalGroups())
			}
			return q.print(c, r, r.GetStatus(), nil, func(w io.Writer) { printVersions(w, r, o.IsWide()) })
		},
	}
	q.addFlags(show, maxLimit, "clusters to list in each group")
	return show
}

func printVersions(w io.Writer, r *adminv1.GetApplicationVersionsResponse, wide bool) {
	if len(r.GetGroups()) == 0 {
		return
	}
	fmt.Fprintf(w, "%s\n\n", output.OneLine(r.GetSummary()))
	if wide {
		output.PrintRow(w, "ACCOUNT", "VERSION", "HEALTH", "WORKLOAD", "READY", "IMAGES", "REASON")
		for _, g := range r.GetGroups() {
			for _, o := range g.GetWorkloads() {
				output.PrintRow(w, o.GetAccount(), g.GetVersion(), g.GetHealth(), o.GetKind()+"/"+o.GetName(),
					formatReady(o), strings.Join(o.GetImages(), ","), o.GetReason())
			}
		}
		return
	}
	output.PrintRow(w, "VERSION", "HEALTH", "CLUSTERS", "ACCOUNTS", "REASON")
	for _, g := range r.GetGroups() {
		workloads, reason := g.GetWorkloads(), ""
		if len(workloads) > 0 {
			reason = workloads[0].GetReason()
		}
		if slices.ContainsFunc(workloads, func(o *adminv1.CachedObject) bool { return o.GetReason() != reason }) {
			reason = workloads[0].GetAccount() + ": " + reason
		}
		output.PrintRow(w, g.GetVersion(), g.GetHealth(), fmt.Sprint(g.GetTotalAccounts()),
			output.TruncateList(output.Names(workloads, (*adminv1.CachedObject).GetAccount)), reason)
	}
}
