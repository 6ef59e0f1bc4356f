package groupcmd

import (
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"

	"github.com/fairlead/fairlead/bridge/internal/cli/cmdutil"
	"github.com/fairlead/fairlead/bridge/internal/cli/output"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
)

// This file previews and saves the definition of a group.

// previewGroup prints the members and waves that a request would give a group.
func previewGroup(o *cmdutil.Options, c *cobra.Command, request *adminv1.SetGroupRequest) error {
	preview, err := cmdutil.Call(o, c, cmdutil.AdminClient.PreviewGroup, &adminv1.PreviewGroupRequest{Change: request})
	if err != nil {
		return err
	}
	warnAboutPreview(c, preview)
	return o.Print(c.OutOrStdout(), preview, func(w io.Writer) {
		verb := "created"
		if preview.GetExists() {
			verb = "changed"
		}
		fmt.Fprintf(w, "Dry run: group %s would be %s.\n", preview.GetGroup().GetName(), verb)
		printPreview(o, w, preview)
	})
}

// previewAndSaveGroup saves a request that has a precondition, and prints its preview.
func previewAndSaveGroup(o *cmdutil.Options, c *cobra.Command, request *adminv1.SetGroupRequest, message string) error {
	preview, err := cmdutil.Call(o, c, cmdutil.AdminClient.PreviewGroup, &adminv1.PreviewGroupRequest{Change: request})
	if err != nil {
		return err
	}
	return saveGroup(o, c, request, message, preview)
}

// saveGroup saves a group, and prints the message and the preview. The preview may be nil.
func saveGroup(o *cmdutil.Options, c *cobra.Command, request *adminv1.SetGroupRequest, message string,
	preview *adminv1.PreviewGroupResponse) error {
	response, err := cmdutil.Call(o, c, cmdutil.AdminClient.SetGroup, request)
	if err != nil {
		return err
	}
	if preview == nil {
		warnAboutGroup(c, response.GetWaveProblem(), response.GetWarnings())
	} else {
		warnAboutPreview(c, preview)
	}
	return o.Print(c.OutOrStdout(), response, func(w io.Writer) {
		fmt.Fprintln(w, message)
		printPreview(o, w, preview)
	})
}

func warnAboutPreview(c *cobra.Command, preview *adminv1.PreviewGroupResponse) {
	if problem := preview.GetGroup().GetProblem(); problem != "" {
		cmdutil.Warnf(c, "the group is hidden from Spinnaker: %s", output.OneLine(problem))
	}
	warnAboutGroup(c, preview.GetGroup().GetWaveProblem(), preview.GetWarnings())
}

func warnAboutGroup(c *cobra.Command, waveProblem string, warnings []string) {
	if waveProblem != "" {
		cmdutil.Warnf(c, "every rollout of this group will fail: %s", output.OneLine(waveProblem))
	}
	for _, warning := range warnings {
		cmdutil.Warnf(c, "%s", output.OneLine(warning))
	}
}

// printPreview prints the waves of a group, and the accounts that join and leave it. It prints nothing for nil.
func printPreview(o *cmdutil.Options, w io.Writer, preview *adminv1.PreviewGroupResponse) {
	list := output.TruncateList
	if o.IsWide() {
		list = func(names []string) string { return strings.Join(names, ", ") }
	}
	for i, wave := range preview.GetGroup().GetWaves() {
		if i == 0 {
			fmt.Fprintln(w)
			output.PrintRow(w, "WAVE", "SIZE", "ACCOUNTS")
		}
		output.PrintRow(w, fmt.Sprint(i+1), fmt.Sprint(len(wave.GetAccounts()))+describeWaveSettings(wave),
			list(wave.GetAccounts()))
	}
	if !preview.GetExists() {
		return
	}
	fmt.Fprintln(w)
	if len(preview.GetAdded())+len(preview.GetRemoved()) == 0 {
		fmt.Fprintln(w, "No accounts join or leave the group.")
	}
	if added := preview.GetAdded(); len(added) > 0 {
		fmt.Fprintf(w, "Added (%d): %s\n", len(added), output.OneLine(list(added)))
	}
	if removed := preview.GetRemoved(); len(removed) > 0 {
		fmt.Fprintf(w, "Removed (%d): %s\n", len(removed), output.OneLine(list(removed)))
	}
}
