package groupcmd

import (
	"fmt"
	"io"
	"os"
	"reflect"

	"github.com/spf13/cobra"

	"github.com/fairlead/fairlead/bridge/internal/base/groupspec"
	"github.com/fairlead/fairlead/bridge/internal/cli/cmdutil"
	"github.com/fairlead/fairlead/bridge/internal/core/config"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
)

// maxGroupFileBytes limits the file that "group set" reads. It leaves room for comments in the largest definition.
const maxGroupFileBytes = 1 << 20

// setFlags holds the flags of "group set", "group create" and "group edit".
type setFlags struct {
	file   string
	dryRun bool
	// definition holds the flags that need no conversion.
	definition                 groupspec.Definition
	waveSizes                  []string
	maxFailures, maxConcurrent uint32
}

// flagsBySetting returns the flag that sets each key of a definition.
func flagsBySetting() map[string]string {
	return map[string]string{
		"accounts": "accounts", "except": "except", "zones": "zones", "labels": "labels", "waves": "waves",
		"maximumFailures": "max-failures",
		"skipAbsent":      "skip-disconnected",
		"awaitAbsent":     "wait-for-disconnected",
		"settle":          "readiness-timeout",
		"maxConcurrent":   "max-concurrent",
		"autoRollback":    "auto-rollback",
		"syncOnConnect":   "sync-on-connect",
		"substitute":      "substitute",
	}
}

func groupSetCommand(o *cmdutil.Options) *cobra.Command {
	var f setFlags
	set := &cobra.Command{
		Use:   "set GROUP --accounts PATTERN,... | set GROUP --file FILE",
		Short: "Create or replace a group",
		Long: `Create a group, or replace the definition of an existing group. The change reaches all bridges
within seconds. Settings that you omit revert to their defaults
(see docs/groups/reference.md#settings).
To avoid replacing a group by accident, use "fairlead group create" and "fairlead group edit".

With --file, the command reads the settings from YAML or JSON, in the format of an accounts.groups
entry. Use a file for values, overrides, and waves that have a selector or a soak time. Flags
override the settings in the file.

To change a group that is defined in the bridge configuration, edit that configuration instead.`,
		Example: `  fairlead group set eu-shops --accounts 'shop-eu-*' --labels env=prod --waves 1,10%
  fairlead group set edge --accounts 'edge-*' --skip-disconnected --readiness-timeout 10m
  fairlead group set shops --accounts 'shop-*' --max-concurrent 20 --auto-rollback
  fairlead group set shops -f shops.yaml --dry-run`,
		Args: cmdutil.RangeArgs(1, 1),
		RunE: func(c *cobra.Command, args []string) error { return f.replaceGroup(o, c, args[0]) },
	}
	f.registerFile(set)
	f.register(set)
	return set
}

func (f *setFlags) replaceGroup(o *cmdutil.Options, c *cobra.Command, name string) error {
	definition, err := f.buildDefinition(c, groupspec.Definition{Name: name})
	if err != nil {
		return err
	}
	request, err := definition.ToSetGroupRequest()
	if err != nil {
		return err
	}
	previous := o.TryGetGroup(c.Context(), name)
	if f.dryRun {
		err = previewGroup(o, c, request)
	} else {
		// Without a preview, the group is still saved. Saving reports an invalid definition.
		preview, _ := cmdutil.CallWithShortTimeout(c.Context(), o, cmdutil.AdminClient.PreviewGroup,
			&adminv1.PreviewGroupRequest{Change: request})
		err = saveGroup(o, c, request, "Saved group "+name+".", preview)
	}
	if err != nil {
		return err
	}
	return warnAboutRemovedSettings(c, previous, definition)
}

func (f *setFlags) registerFile(c *cobra.Command) {
	c.Flags().StringVarP(&f.file, "file", "f", "", "YAML or JSON file with the group's settings, or - for standard input")
}

// register adds --dry-run and the flag of each setting to a command.
func (f *setFlags) register(c *cobra.Command) {
	flags, d := c.Flags(), &f.definition
	flags.BoolVar(&f.dryRun, "dry-run", false, "show the members and waves that the group would have, without saving it")
	cmdutil.AccountPatternsVar(flags, &d.Accounts, "accounts", nil,
		"include accounts whose names match these patterns")
	cmdutil.AccountPatternsVar(flags, &d.Except, "except", nil,
		"exclude accounts whose names match these patterns")
	flags.StringSliceVar(&d.Zones, "zones", nil,
		"include only accounts served by agents in zones that match these patterns")
	flags.StringToStringVar(&d.Labels, "labels", nil,
		"include only accounts with these labels, such as env=prod,region=eu-*")
	flags.StringSliceVar(&f.waveSizes, "waves", nil, "total number or percentage of clusters updated by the end of "+
		`each wave, separated by commas (default "1,10%", then the rest)`)
	flags.Uint32Var(&f.maxFailures, "max-failures", 0, "number of clusters after the canary that may fail")
	flags.Uint32Var(&f.maxConcurrent, "max-concurrent", 0,
		"maximum number of clusters that are changed but not yet healthy (default no limit)")
	flags.BoolVar(&d.SkipDisconnected, "skip-disconnected", false, "skip clusters whose agent is disconnected")
	flags.StringVar(&d.WaitForDisconnected, "wait-for-disconnected", "",
		"how long to wait for disconnected agents, such as 5m")
	flags.StringVar(&d.ReadinessTimeout, "readiness-timeout", "",
		"how long to wait for a cluster to become healthy (default 30m for the last wave, 3m for other waves)")
	flags.BoolVar(&d.AutoRollback, "auto-rollback", false, "restore the changed clusters when a rollout stops")
	flags.BoolVar(&d.SyncOnConnect, "sync-on-connect", false, "sync a cluster once when it joins or reconnects")
	flags.BoolVar(&d.Substitute, "substitute", false, "replace placeholders such as ((fairlead.account)) in manifests")
}

// buildRequest returns the request that saves the result of buildDefinition.
func (f *setFlags) buildRequest(c *cobra.Command, base groupspec.Definition) (*adminv1.SetGroupRequest, error) {
	d, err := f.buildDefinition(c, base)
	if err != nil {
		return nil, err
	}
	return d.ToSetGroupRequest()
}

// buildDefinition returns the settings of the file, or else of base, overridden by the flags that the user set.
func (f *setFlags) buildDefinition(c *cobra.Command, base groupspec.Definition) (d groupspec.Definition, err error) {
	d, name := base, base.Name
	fromFlags := f.definition
	fromFlags.Waves = groupspec.WavesOfSizes(f.waveSizes...)
	fromFlags.MaxFailures = groupspec.FormatCount(int(f.maxFailures))
	fromFlags.MaxConcurrent = groupspec.FormatCount(int(f.maxConcurrent))
	fromFlags.ReadinessTimeout, err = cmdutil.ConvertDaysToHours("readiness-timeout", fromFlags.ReadinessTimeout)
	if err != nil {
		return d, err
	}
	fromFlags.WaitForDisconnected, err = cmdutil.ConvertDaysToHours("wait-for-disconnected",
		fromFlags.WaitForDisconnected)
	if err != nil {
		return d, err
	}
	if c.Flags().Changed("file") {
		if d, err = readGroupFile(c, f.file); err != nil {
			return d, err
		}
		if d.Name != "" && d.Name != name {
			return d, cmdutil.UsageErrorf("the file defines group %q, not %q; change or remove the name in the file",
				d.Name, name)
		}
	}
	d.Name = name
	for key, flag := range flagsBySetting() {
		if c.Flags().Changed(flag) {
			reflect.ValueOf(d.Fields()[key]).Elem().Set(reflect.ValueOf(fromFlags.Fields()[key]).Elem())
		}
	}
	return d, nil
}

// readGroupFile reads the settings of a group from a file, or from standard input if the file is "-".
func readGroupFile(c *cobra.Command, file string) (groupspec.Definition, error) {
	input := c.InOrStdin()
	if file == "-" {
		file = "standard input"
	} else {
		opened, err := os.Open(file)
		if err != nil {
			return groupspec.Definition{}, err
		}
		defer func() { _ = opened.Close() }()
		input = opened
	}
	content, err := io.ReadAll(io.LimitReader(input, maxGroupFileBytes+1))
	if err != nil {
		return groupspec.Definition{}, err
	}
	if len(content) > maxGroupFileBytes {
		return groupspec.Definition{}, fmt.Errorf("%s is larger than 1 MiB; expected the settings of one group", file)
	}
	spec, err := config.DecodeGroupFile(file, content)
	if err != nil {
		return groupspec.Definition{}, cmdutil.NewError(cmdutil.ExitUsage, err.Error())
	}
	return spec.Definition(), nil
}
