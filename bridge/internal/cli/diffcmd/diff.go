// Package diffcmd implements "fairlead diff". It also prints the diffs of other commands and maps them to exit codes.
package diffcmd

import (
	"io"

	"github.com/spf13/cobra"

	"github.com/fairlead/fairlead/bridge/internal/base/groupspec"
	"github.com/fairlead/fairlead/bridge/internal/cli/cmdutil"
	"github.com/fairlead/fairlead/bridge/internal/cli/manifestfile"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/substitution"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
)

// NewCommand returns the "diff" command.
func NewCommand(o *cmdutil.Options) *cobra.Command {
	var paths cmdutil.PathList
	var recursive bool
	request := &adminv1.DiffManifestsRequest{}
	command := &cobra.Command{
		Use:   "diff ACCOUNT|GROUP -f FILE",
		Short: "Show what deploying manifests would change in an account or group",
		Long: `Show what a pipeline that deploys the manifests would change in an account or group. The command
runs a server-side dry run in every cluster and changes nothing. Clusters with the same differences
share one entry. Secret values are never shown.

The comparison accounts for the annotations, labels and version suffixes that Spinnaker adds, and
for the group's per-cluster values. It does not evaluate pipeline expressions or bind images.

The exit code is 0 if there are no differences, and 1 if there are differences. It is greater than 1
if an error occurred, or if any cluster or resource could not be compared.`,
		Example: `  fairlead diff eu-shops -f deployment.yml
  fairlead diff prod-eu -n shop -f manifests/ -o json
  helm template shop ./chart | fairlead diff eu-shops -f -`,
		Args: cmdutil.RangeArgs(1, 1),
		RunE: func(c *cobra.Command, args []string) (err error) {
			request.Account = args[0]
			if request.Manifests, err = manifestfile.Read(paths, recursive, c.InOrStdin()); err != nil {
				return cmdutil.UsageErrorf("%v", err)
			}
			warnAboutPlaceholders(o, c, request)
			o.ProgressMessage = "comparing with " + args[0]
			response, err := cmdutil.Call(o, c, cmdutil.AdminClient.DiffManifests, request)
			if err == nil {
				err = o.Print(c.OutOrStdout(), response, func(w io.Writer) {
					Print(w, response.GetDiff(), "differences", o.IsWide())
				})
			}
			return ExitError(o, response.GetDiff(), err)
		},
	}
	flags := command.Flags()
	flags.VarP(&paths, "file", "f",
		`file or directory with YAML or JSON manifests, or "-" for standard input; can be repeated`)
	flags.BoolVarP(&recursive, "recursive", "R", false, "also read the subdirectories of each directory")
	flags.StringVarP(&request.Namespace, "namespace", "n", "",
		"namespace for manifests that have none (default: the account's default namespace)")
	return command
}

// warnAboutPlaceholders warns if the manifests have a placeholder that their group does not replace.
func warnAboutPlaceholders(o *cmdutil.Options, c *cobra.Command, request *adminv1.DiffManifestsRequest) {
	if !substitution.HasPlaceholder(request.GetManifests()) {
		return
	}
	settings := groupspec.FileSettings(o.TryGetGroup(c.Context(), request.GetAccount()).GetEffectiveDefinition())
	if settings != nil && settings["substitute"] == nil {
		cmdutil.Warnf(c, `the ((fairlead…)) placeholders are not replaced, because the group does not set `+
			`"substitute: true"`)
	}
}

// exitDifferent is kubectl diff's exit code for differences.
const exitDifferent = 1

// ExitError returns the error that makes a command exit like kubectl diff. err is the command's own error, if any.
func ExitError(o *cmdutil.Options, d *adminv1.Diff, err error) error {
	switch {
	case err != nil && o.ExitCode(err) == exitDifferent:
		return cmdutil.NewError(cmdutil.ExitCheckFailed, err.Error())
	case err != nil:
		return err
	case d == nil || d.GetIncomplete():
		return cmdutil.NewError(cmdutil.ExitCheckFailed, "some clusters or resources could not be compared")
	case d.GetHasChanges():
		return cmdutil.SilentExitError(exitDifferent)
	}
	return nil
}
