package groupcmd

import (
	"fmt"
	"io"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/fairlead/fairlead/bridge/internal/base/groupspec"
	"github.com/fairlead/fairlead/bridge/internal/cli/cmdutil"
	"github.com/fairlead/fairlead/bridge/internal/cli/output"
	"github.com/fairlead/fairlead/internal/truncate"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
)

// maxValueWidth limits the width of a value in the table, unless the output is wide.
const maxValueWidth = 60

// showValues implements "group show --values".
func showValues(o *cmdutil.Options, c *cobra.Command, group string) error {
	response, err := cmdutil.Call(o, c, cmdutil.AdminClient.ListGroupValues,
		&adminv1.ListGroupValuesRequest{Group: group})
	if err != nil {
		return explainNotFound(err, group, "")
	}
	return o.Print(c.OutOrStdout(), response, func(w io.Writer) { printValues(w, response, o.IsWide()) })
}

func printValues(w io.Writer, response *adminv1.ListGroupValuesResponse, wide bool) {
	if len(response.GetValues()) == 0 {
		fmt.Fprintln(w, "No member has values. See docs/groups/README.md#per-cluster-values.")
	} else {
		output.PrintRow(w, "NAME", "VALUE", "SOURCE", "ACCOUNTS")
	}
	for _, v := range response.GetValues() {
		text, accounts := v.GetValue(), strings.Join(v.GetAccounts(), ", ")
		if !wide {
			text, accounts = truncate.Text(text, maxValueWidth), output.TruncateList(v.GetAccounts())
		}
		switch groupspec.ValueType(v.GetType()) {
		case groupspec.StringType:
			text = strconv.Quote(text) // The quotes distinguish "2" from 2.
		case "":
			text = "<missing>"
		}
		output.PrintRow(w, v.GetName(), text, v.GetSource(), accounts)
	}
	if !response.GetSubstitute() && len(response.GetValues()) > 0 {
		fmt.Fprintln(w, `Warning: the values are not used, because the group does not set "substitute: true".`)
	}
	for _, warning := range response.GetWarnings() {
		if !strings.HasSuffix(warning, "?") {
			warning += "."
		}
		fmt.Fprintln(w, "Warning: "+output.OneLine(warning))
	}
}
