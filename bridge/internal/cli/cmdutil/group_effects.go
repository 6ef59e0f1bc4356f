package cmdutil

import (
	"github.com/spf13/cobra"

	"github.com/fairlead/fairlead/bridge/internal/cli/output"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
)

// WarnAboutGroups prints the groups that lose accounts which return to the built-in provider. A failure must not block
// the return, so it prints nothing then.
func WarnAboutGroups(o *Options, c *cobra.Command, accounts ...string) {
	response, _ := CallWithShortTimeout(c.Context(), o, AdminClient.PreviewAccountRemoval,
		&adminv1.PreviewAccountRemovalRequest{Names: accounts})
	for _, impact := range response.GetImpacts() {
		for _, effect := range impact.GetGroups() {
			Warnf(c, "account %s: %s %s", output.OneLine(impact.GetAccount()),
				output.OneLine(effect.GetDescription()), output.OneLine(effect.GetFix()))
		}
	}
}
