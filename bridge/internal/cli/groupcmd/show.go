package groupcmd

import (
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/structpb"

	"github.com/fairlead/fairlead/bridge/internal/cli/cmdutil"
	"github.com/fairlead/fairlead/bridge/internal/cli/output"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/rolloutview"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
)

// maxRecentRollouts is the number of recent rollouts that "group show" lists. Older rollouts are listed only if they
// are still running.
const maxRecentRollouts = 10

func groupShowCommand(o *cmdutil.Options) *cobra.Command {
	var id string
	var values bool
	show := &cobra.Command{
		Use:   "show GROUP [ROLLOUT]",
		Short: "Show a group's members and its rollouts, wave by wave",
		Long: `Show a group's members, its recent rollouts, and the waves and the diff of each running rollout. If
no rollout is running, the command shows the most recent rollout.

Within a wave, members with the same state and reason are combined into one row. Use -o wide for one
row per member.`,
		Example: `  fairlead group show eu-shops
  fairlead group show eu-shops -o wide
  fairlead group show eu-shops --values
  fairlead group show eu-shops ID -o json`,
		RunE: func(c *cobra.Command, args []string) error {
			switch {
			case values && id != "":
				return cmdutil.UsageErrorf("--values cannot be combined with --rollout or ROLLOUT")
			case values:
				return showValues(o, c, args[0])
			}
			return showGroup(o, c, args[0], id)
		},
	}
	acceptRolloutArgument(show, &id)
	show.Flags().BoolVar(&values, "values", false, "show the values that each member gets, instead of the rollouts")
	return show
}

func showGroup(o *cmdutil.Options, c *cobra.Command, name, id string) error {
	rollouts, err := listRollouts(c.Context(), o, name, id)
	if err != nil {
		return err
	}
	groups, err := cmdutil.Call(o, c, cmdutil.AdminClient.ListGroups, &adminv1.ListGroupsRequest{})
	if err != nil {
		return err
	}
	i := slices.IndexFunc(groups.GetGroups(), func(g *adminv1.Group) bool { return g.GetName() == name })
	if i < 0 {
		return groupNotFoundError(name)
	}
	group := groups.GetGroups()[i]
	var history []*adminv1.Rollout
	for n, r := range rollouts {
		if n < maxRecentRollouts || rolloutview.IsRunning(r) {
			history = append(history, r)
		}
	}
	document, err := groupToStruct(group, history)
	if err != nil {
		return err
	}
	return o.Print(c.OutOrStdout(), document, func(w io.Writer) {
		now := time.Now()
		printGroup(o, w, group, groups.GetStopped())
		if len(history) == 0 {
			fmt.Fprintln(w, "\nNo recent rollouts.")
			return
		}
		for _, r := range runningOrLatestRollouts(history) {
			fmt.Fprintln(w)
			printRollout(o, w, r, now)
			printRolloutDiff(w, r.GetDiff())
		}
		if id == "" {
			fmt.Fprintln(w, "\nRecent rollouts:")
			printRolloutHistory(w, history, now)
		}
	})
}

// groupToStruct returns {"group": …, "rollouts": […]} for JSON and YAML output.
func groupToStruct(group *adminv1.Group, rollouts []*adminv1.Rollout) (*structpb.Struct, error) {
	document, err := toStruct(&adminv1.ListRolloutsResponse{Rollouts: rollouts})
	if err != nil {
		return nil, err
	}
	fields, err := toStruct(group)
	if err != nil {
		return nil, err
	}
	document.Fields["group"] = structpb.NewStructValue(fields)
	return document, nil
}

func toStruct(m proto.Message) (*structpb.Struct, error) {
	text, err := protojson.MarshalOptions{EmitUnpopulated: true}.Marshal(m)
	if err != nil {
		return nil, err
	}
	s := &structpb.Struct{}
	return s, protojson.Unmarshal(text, s)
}

func printGroup(o *cmdutil.Options, w io.Writer, g *adminv1.Group, breakerReason string) {
	var members, sizes []string
	for _, wave := range g.GetWaves() {
		members = append(members, wave.GetAccounts()...)
		sizes = append(sizes, fmt.Sprint(len(wave.GetAccounts()))+describeWaveSettings(wave))
	}
	output.PrintRow(w, "GROUP", g.GetName())
	if o.IsWide() {
		output.PrintRow(w, "MEMBERS", strings.Join(members, ", "))
	} else {
		output.PrintRow(w, "MEMBERS", output.TruncateList(members))
	}
	output.PrintRow(w, "WAVE SIZES", strings.Join(sizes, ", "))
	if settings := describeSettings(g); settings != "" {
		output.PrintRow(w, "SETTINGS", settings)
	}
	if g.GetProblem() != "" {
		output.PrintRow(w, "PROBLEM", g.GetProblem())
	}
	if g.GetWaveProblem() != "" {
		output.PrintRow(w, "PROBLEM", g.GetWaveProblem())
	}
	if breakerReason != "" {
		output.PrintRow(w, "PROBLEM", breakerReason)
	}
}

func printRolloutDiff(w io.Writer, d *adminv1.Diff) {
	if len(d.GetSummary()) > 0 {
		fmt.Fprintln(w, "\nDiff:")
	}
	for _, line := range d.GetSummary() {
		fmt.Fprintln(w, "  "+output.OneLine(line))
	}
}

func printRolloutHistory(w io.Writer, rollouts []*adminv1.Rollout, now time.Time) {
	output.PrintRow(w, "ID", "AGE", "STATE", "CHANGED", "USER", "CHANGE")
	for _, r := range rollouts {
		changed, total := rolloutview.CountChangedMembers(r)
		output.PrintRow(w, r.GetId(), strings.TrimSuffix(output.FormatAgo(r.GetStarted(), now), " ago"),
			rolloutview.DescribeState(r), fmt.Sprintf("%d/%d", changed, total), r.GetUser(),
			rolloutview.DescribeChange(r))
	}
}
