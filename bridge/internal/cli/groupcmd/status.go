package groupcmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/fairlead/fairlead/bridge/internal/cli/cmdutil"
	"github.com/fairlead/fairlead/bridge/internal/cli/output"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/rollout"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/rolloutview"
	"github.com/fairlead/fairlead/internal/backoff"
	"github.com/fairlead/fairlead/internal/reasoncode"
	"github.com/fairlead/fairlead/internal/shell"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
)

func groupStatusCommand(o *cmdutil.Options) *cobra.Command {
	var id string
	var watch bool
	status := &cobra.Command{
		Use:   "status GROUP [ROLLOUT]",
		Short: "Show or watch the status of a group's rollout",
		Long: `Show a group's running rollouts. If no rollout is running, the command shows the most recent one.
It also lists the clusters that are behind the group's desired state.

With --watch, the command prints progress until the rollouts end. If the bridge is unavailable, the
command retries for five minutes. Interrupting the watch does not stop a rollout.

The exit code is 0 only if the rollouts have succeeded. If a rollout failed, was rolled back or is
still running, the exit code is 1.`,
		Example: `  fairlead group status eu-shops
  fairlead group status eu-shops --watch
  fairlead group status eu-shops ID --watch -o json`,
		RunE: func(c *cobra.Command, args []string) error {
			return showGroupStatus(o, c, args[0], id, watch)
		},
	}
	status.Flags().BoolVarP(&watch, "watch", "w", false, "print progress until the rollout ends")
	acceptRolloutArgument(status, &id)
	return status
}

func showGroupStatus(o *cmdutil.Options, c *cobra.Command, group, id string, watch bool) error {
	rollouts, err := listRollouts(c.Context(), o, group, id)
	if err != nil {
		return err
	}
	if rollouts = runningOrLatestRollouts(rollouts); len(rollouts) == 0 {
		warnBehind(o, c, group)
		return cmdutil.NewError(cmdutil.ExitNotFound, fmt.Sprintf("group %q has no recent rollouts", group))
	}
	if watch && slices.ContainsFunc(rollouts, rolloutview.IsRunning) {
		if err := watchRollouts(o, c, rollouts); err != nil {
			return err
		}
		fmt.Fprintln(o.StatusWriter(c))
	}
	err = o.Print(c.OutOrStdout(), &adminv1.ListRolloutsResponse{Rollouts: rollouts}, func(w io.Writer) {
		for i, r := range rollouts {
			if i > 0 {
				fmt.Fprintln(w)
			}
			printRollout(o, w, r, time.Now())
		}
	})
	if id == "" {
		warnBehind(o, c, group)
	}
	for _, r := range rollouts {
		err = errors.Join(err, checkRolloutSucceeded(r))
	}
	return err
}

func checkRolloutSucceeded(r *adminv1.Rollout) error {
	switch {
	case r.GetRollback() != nil && !rolloutview.IsRunning(r):
		return errors.New(output.OneLine(fmt.Sprintf("rollout %s did not succeed: %s", r.GetId(),
			strings.TrimPrefix(r.GetReason()+"; "+r.GetRollback().GetSummary(), "; "))))
	case rollout.Outcome(r.GetState()).Succeeded() && !rolloutview.IsRunning(r):
		return nil
	case rolloutview.IsRunning(r):
		return fmt.Errorf("rollout %s is still running; use --watch to wait for it", r.GetId())
	}
	return errors.New(output.OneLine(fmt.Sprintf("rollout %s did not succeed: %s", r.GetId(), r.GetReason())))
}

// watchRollouts prints the progress of the rollouts until all of them have ended. It stores the latest state of each
// rollout in the rollouts slice.
func watchRollouts(o *cmdutil.Options, c *cobra.Command, rollouts []*adminv1.Rollout) error {
	out, printed := o.StatusWriter(c), make([][]string, len(rollouts))
	for _, r := range rollouts {
		fmt.Fprintln(out,
			output.OneLine(fmt.Sprintf("Watching rollout %s (%s)", r.GetId(), rolloutview.DescribeChange(r))))
	}
	for {
		for i, r := range rollouts {
			prefix := ""
			if len(rollouts) > 1 {
				prefix = r.GetId() + ": "
			}
			printed[i] = printProgress(out, prefix, r, printed[i])
		}
		if !slices.ContainsFunc(rollouts, rolloutview.IsRunning) {
			return nil
		}
		if err := backoff.Sleep(c.Context(), cmdutil.WatchInterval); err != nil {
			return err
		}
		for i, r := range rollouts {
			if !rolloutview.IsRunning(r) {
				continue
			}
			var err error
			if rollouts[i], err = pollRollout(o, c, r.GetGroup(), r.GetId()); err != nil {
				return err
			}
			if code := rolloutCode(r); code == rolloutCode(rollouts[i]) &&
				(code == reasoncode.Stalled || code == reasoncode.StageAbandoned) {
				// These reasons have a duration that changes on every poll, so print only the first one.
				printed[i] = append(printed[i], rollouts[i].GetReason())
			}
		}
	}
}

func rolloutCode(r *adminv1.Rollout) reasoncode.Code {
	return reasoncode.Parse(r.GetReasonCode())
}

// pollRollout reads a rollout that is known to exist, and retries errors for up to WatchRetryTimeout. It also retries
// "not found" errors, because a bridge that has just restarted may not have loaded its groups yet.
func pollRollout(o *cmdutil.Options, c *cobra.Command, group, id string) (*adminv1.Rollout, error) {
	for attempt, deadline := 0, time.Now().Add(cmdutil.WatchRetryTimeout); ; attempt++ {
		ctx, cancel := context.WithTimeout(c.Context(), cmdutil.WatchRequestTimeout)
		list, err := listRollouts(ctx, o, group, id)
		cancel()
		switch code := o.ExitCode(err); {
		case err == nil && len(list) == 0:
			return nil, fmt.Errorf("the bridge did not return rollout %s", id)
		case err == nil:
			if attempt > 0 {
				fmt.Fprintln(c.ErrOrStderr(), "Reconnected.")
			}
			return list[0], nil
		case c.Context().Err() != nil:
			return nil, c.Context().Err()
		case code == cmdutil.ExitDenied || code == cmdutil.ExitUsage:
			return nil, err
		case time.Now().After(deadline):
			return nil, fmt.Errorf(`%w; the rollout may still be running; run "fairlead group status %s --watch `+
				`--rollout %s" to continue`, err, shell.Quote(group), id)
		case attempt == 0:
			fmt.Fprintf(c.ErrOrStderr(), "Cannot read the rollout; retrying for up to %s: %s\n", cmdutil.WatchRetryTimeout,
				output.OneLine(err.Error()))
		}
		if err := backoff.Sleep(c.Context(), cmdutil.WatchInterval); err != nil {
			return nil, err
		}
	}
}
