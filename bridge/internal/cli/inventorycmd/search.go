package inventorycmd

import (
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/fairlead/fairlead/bridge/internal/cli/cmdutil"
	"github.com/fairlead/fairlead/bridge/internal/cli/output"
	"github.com/fairlead/fairlead/internal/english"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
)

const defaultSearchLimit = 50

// NewSearchCommand returns the "search" command.
func NewSearchCommand(o *cmdutil.Options) *cobra.Command {
	q, request := &query{o: o}, &adminv1.SearchResourcesRequest{}
	search := &cobra.Command{
		Use:   "search TEXT",
		Short: "Find workloads, pods, namespaces and images in all accounts",
		Long: `Find the workloads and pods whose name, namespace or image contains TEXT, ignoring case. The least
healthy ones come first.` + completenessHelp,
		Example: `  fairlead search storefront:1.9.0
  fairlead search 7d4f9c --type pod --account prod-eu -o json`,
		Args: cmdutil.RangeArgs(1, 1),
		RunE: func(c *cobra.Command, args []string) error {
			request.Query, request.Account, request.Limit = args[0], q.account, q.limit
			r, err := call(q, c, cmdutil.AdminClient.SearchResources, request)
			if err != nil {
				return err
			}
			err = q.print(c, r, r.GetStatus(), nil, func(w io.Writer) { printResults(o, w, r) })
			warnIfTruncated(c, len(r.GetImages()), r.GetTotalImages(), "images")
			warnIfTruncated(c, len(r.GetNamespaces()), r.GetTotalNamespaces(), "namespaces")
			warnIfTruncated(c, len(r.GetWorkloads()), r.GetTotalWorkloads(), "workloads")
			warnIfTruncated(c, len(r.GetPods()), r.GetTotalPods(), "pods")
			return err
		},
	}
	search.Flags().StringVar(&request.Type, "type", "", "show only one type of result: workload, pod, namespace or image")
	q.addFlags(search, defaultSearchLimit, "results of each type")
	return search
}

func printResults(o *cmdutil.Options, w io.Writer, r *adminv1.SearchResourcesResponse) {
	isEmpty := true
	printHeading := func(cells ...string) {
		if !isEmpty {
			fmt.Fprintln(w)
		}
		isEmpty = false
		output.PrintRow(w, cells...)
	}
	printMatches := func(heading string, matches []*adminv1.SearchMatch) {
		if len(matches) > 0 {
			printHeading(heading, "ACCOUNTS", "WORKLOADS", "PODS")
		}
		for _, m := range matches {
			output.PrintRow(w, m.GetName(), fmt.Sprint(m.GetAccounts()), fmt.Sprint(m.GetWorkloads()),
				fmt.Sprint(m.GetPods()))
		}
	}
	printMatches("IMAGE", r.GetImages())
	printMatches("NAMESPACE", r.GetNamespaces())
	resources := slices.Concat(r.GetWorkloads(), r.GetPods())
	if len(resources) > 0 {
		printHeading(append(o.AppendWideCells([]string{"ACCOUNT", "NAMESPACE", "RESOURCE", "HEALTH", "READY"},
			"APPLICATION", "IMAGES"), "REASON")...)
	}
	for _, m := range resources {
		output.PrintRow(w, append(o.AppendWideCells([]string{m.GetAccount(), m.GetNamespace(),
			m.GetKind() + "/" + m.GetName(), m.GetHealth(), formatReady(m)},
			m.GetApplication(), strings.Join(m.GetImages(), ",")), m.GetReason())...)
	}
	if isEmpty {
		fmt.Fprintf(w, "No matches in %s.\n", english.Pluralize(int(r.GetStatus().GetIndexedAccounts()), "account"))
	}
}
