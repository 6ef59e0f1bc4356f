package groupcmd

import (
	"context"
	"fmt"
	"io"
	"slices"
	"strings"
	"sync"

	"github.com/fairlead/fairlead/bridge/internal/cli/cmdutil"
	"github.com/fairlead/fairlead/bridge/internal/cli/output"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/history"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/rollout"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/rolloutview"
	"github.com/fairlead/fairlead/internal/backoff"
	"github.com/fairlead/fairlead/internal/english"
	"github.com/fairlead/fairlead/internal/shell"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
)

// FollowRollout prints the progress of a rollout that the caller's own request is running. stop prints the last
// progress, and nothing is written after it returns. A failed poll is skipped, because that request reports the result.
func FollowRollout(ctx context.Context, o *cmdutil.Options, w io.Writer, group, id string) (stop func()) {
	fmt.Fprintln(w, output.OneLine(fmt.Sprintf("Started rollout %s of group %s", id, group)))
	var printed []string
	return startPolling(ctx, func(ctx context.Context) {
		response, err := cmdutil.CallWithShortTimeout(ctx, o, cmdutil.AdminClient.ListRollouts,
			&adminv1.ListRolloutsRequest{Group: group, Id: id})
		if err == nil && len(response.GetRollouts()) > 0 {
			printed = printProgress(w, "", response.GetRollouts()[0], printed)
		}
	})
}

// followSyncs prints the progress of a group's new syncs to a terminal. A request for a sync does not return the ID of
// its rollout, so each sync is named with its user.
func followSyncs(ctx context.Context, o *cmdutil.Options, terminal io.Writer, group string) (stop func()) {
	list := func(ctx context.Context) ([]*adminv1.Rollout, error) {
		response, err := cmdutil.CallWithShortTimeout(ctx, o, cmdutil.AdminClient.ListRollouts,
			&adminv1.ListRolloutsRequest{Group: group, Limit: 3})
		return response.GetRollouts(), err
	}
	earlier, err := list(ctx)
	if err != nil {
		return func() {}
	}
	printed := map[string][]string{}
	return startPolling(ctx, func(ctx context.Context) {
		rollouts, _ := list(ctx) // The request for the sync reports errors.
		var text strings.Builder
		for _, r := range rollouts {
			id := r.GetId()
			if r.GetVerb() != history.SyncVerb ||
				slices.ContainsFunc(earlier, func(e *adminv1.Rollout) bool { return e.GetId() == id }) {
				continue
			}
			if _, found := printed[id]; !found {
				fmt.Fprintln(&text, output.OneLine(fmt.Sprintf("Rollout %s: sync by %s", id, r.GetUser())))
			}
			printed[id] = printProgress(&text, "", r, printed[id])
		}
		if text.Len() > 0 {
			fmt.Fprint(terminal, cmdutil.ClearLine+text.String())
		}
	})
}

// startPolling calls poll periodically, and once more in stop.
func startPolling(ctx context.Context, poll func(context.Context)) (stop func()) {
	pollCtx, cancel := context.WithCancel(ctx)
	var poller sync.WaitGroup
	poller.Go(func() {
		for backoff.Sleep(pollCtx, cmdutil.WatchInterval) == nil {
			poll(pollCtx)
		}
	})
	return sync.OnceFunc(func() {
		cancel()
		poller.Wait()
		poll(ctx)
	})
}

// printProgress prints the progress lines of a rollout that are not in printed, and returns all of its lines.
func printProgress(w io.Writer, prefix string, r *adminv1.Rollout, printed []string) []string {
	lines := progressLines(r)
	for _, line := range lines {
		if !slices.Contains(printed, line) {
			fmt.Fprintln(w, output.OneLine(prefix+line))
		}
	}
	return lines
}

// progressLines returns the progress of a rollout as lines of text. The lines stay the same while the rollout is
// unchanged, so the caller can skip the lines that it has already printed.
func progressLines(r *adminv1.Rollout) (lines []string) {
	describe := func(prefix string, s rolloutview.MemberSet) {
		line := fmt.Sprintf("%s%s %s: %s", prefix, formatMembers(s), s.State, s.Reason)
		lines = append(lines, strings.TrimSuffix(line, ": "))
	}
	for _, s := range rolloutview.FoldByReason(r.GetWithoutWave()) {
		if s.NeedsAttention() {
			describe("preflight: ", s)
		}
	}
	for i, wave := range r.GetWaves() {
		prefix, started, done := fmt.Sprintf("wave %d of %d: ", i+1, len(r.GetWaves())), false, 0
		for _, s := range rolloutview.FoldByReason(wave.GetMembers()) {
			switch {
			case s.State == string(rollout.Pending):
				continue
			case s.NeedsAttention():
				describe(prefix, s)
			case s.State != string(rollout.Soaking):
				done += len(s.Names)
			}
			started = true
		}
		if rolloutview.IsSoaking(wave) {
			lines = append(lines, prefix+"soaking, "+rolloutview.DescribeSoak(r, wave))
		} else if started {
			lines = append(lines, fmt.Sprintf("%s%d of %s done", prefix, done,
				english.Pluralize(len(wave.GetMembers()), "cluster")))
		}
	}
	if reason := r.GetReason(); rolloutview.IsRunning(r) && reason != "" {
		lines = append(lines, reason)
	}
	if rolloutview.IsRollingBack(r) {
		lines = append(lines, r.GetRollback().GetSummary())
	}
	return lines
}

// ExplainInterruption adds the next step to err if the user has interrupted a rollout.
func ExplainInterruption(o *cmdutil.Options, group string, err error) error {
	if err == nil || o.ExitCode(err) != cmdutil.ExitInterrupted {
		return err
	}
	return cmdutil.NewError(cmdutil.ExitInterrupted, fmt.Sprintf(
		`interrupted; clusters may have changed. Check with "fairlead group status %s"`, shell.Quote(group)))
}
