package cmdutil

import (
	"github.com/spf13/cobra"

	"github.com/fairlead/fairlead/bridge/internal/cli/output"
	"github.com/fairlead/fairlead/internal/glob"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
)

// WarnAboutFreezes names the freezes of the matching accounts, before a command takes them from their agents. It
// reports no error, because the command reports an unavailable bridge.
func WarnAboutFreezes(o *Options, c *cobra.Command, patterns []string) {
	response, _ := CallWithShortTimeout(c.Context(), o, AdminClient.ListAccounts, &adminv1.ListAccountsRequest{})
	var freezes []*adminv1.Freeze
	namesByPattern := map[string][]string{}
	for _, a := range response.GetAccounts() {
		freeze := a.GetFreeze()
		if freeze == nil || !glob.MatchAny(patterns, a.GetName()) {
			continue
		}
		if namesByPattern[freeze.GetPattern()] == nil {
			freezes = append(freezes, freeze)
		}
		namesByPattern[freeze.GetPattern()] = append(namesByPattern[freeze.GetPattern()], a.GetName())
	}

	for _, freeze := range freezes {
		Warnf(c, "the freeze of %q (%s) will not apply to a built-in account that takes over %s", freeze.GetPattern(),
			output.OneLine(freeze.GetReason()), output.TruncateList(namesByPattern[freeze.GetPattern()]))
	}
}
