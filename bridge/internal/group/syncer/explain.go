package syncer

import (
	"context"
	"fmt"
	"slices"

	"github.com/fairlead/fairlead/bridge/internal/core/operations/call"
	"github.com/fairlead/fairlead/bridge/internal/group/desired"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/delivery"
	"github.com/fairlead/fairlead/internal/english"
	"github.com/fairlead/fairlead/internal/reasoncode"
	"github.com/fairlead/fairlead/internal/shell"
)

// This file tells users why a member is behind, and what to do.

// Lag is a set of members that are behind for the same reason.
type Lag struct {
	Accounts []string
	// IsUnknown is true if the members may also be current.
	IsUnknown   bool
	Code        reasoncode.Code
	Reason, Fix string
}

func addLag(lags []Lag, lag Lag, account string) []Lag {
	i := slices.IndexFunc(lags, func(l Lag) bool { return l.Reason == lag.Reason && l.Fix == lag.Fix })
	if i < 0 {
		i = len(lags)
		lags = append(lags, lag)
	}
	lags[i].Accounts = append(lags[i].Accounts, account)
	return lags
}

// explain describes the gaps of a member, and reports whether any of them can be synced automatically now.
func (a advisor) explain(ctx context.Context, record *cachedRecord, account call.Account,
	gaps []delivery.Gap) (lag Lag, isDue bool) {
	known := slices.DeleteFunc(slices.Clone(gaps), func(gap delivery.Gap) bool { return gap.Kind == delivery.Unknown })
	if len(known) > 0 {
		gaps = known
	}
	first := slices.MinFunc(gaps, func(x, y delivery.Gap) int { return explanationRank(x) - explanationRank(y) })

	lag = a.findObstacle(record.Record, account, first)
	wait := a.findDelay(account)
	if lag.Code == "" {
		lag = a.explainPendingSync(ctx, record, account, gaps, wait)
	} else if lag.Code == reasoncode.Behind && wait.Code == reasoncode.Disconnected {
		lag.Fix = "reconnect the agent, then " + lag.Fix
	}

	subject := describeGap(first) + english.AndMore(formatKey(first.Key), len(gaps)-1)
	if lag.Reason != "" {
		subject += "; " + lag.Reason
	}
	lag.Reason = subject
	lag.IsUnknown = first.Kind == delivery.Unknown

	hasNoObstacle := func(gap delivery.Gap) bool { return a.findObstacle(record.Record, account, gap).Code == "" }
	isDue = a.spec.SyncOnConnect && wait.Code == "" && slices.ContainsFunc(gaps, hasNoObstacle)
	return lag, isDue
}

// explanationRank is lower for a gap that explains more: a cause before its effects, and what a sync can repair before
// the rest.
func explanationRank(gap delivery.Gap) int {
	hasOwnCause := gap.Blocker.Code != "" && gap.Blocker.Code != reasoncode.Blocked
	switch {
	case gap.IsOutdated:
		return 2
	case hasOwnCause:
		return 0
	case gap.Kind == delivery.MissedDelete:
		return 2
	}
	return 1
}

// describeGap returns the words that precede the key of a gap's object.
func describeGap(gap delivery.Gap) string {
	switch {
	case gap.Kind == delivery.MissedPatch:
		return "missed a change to "
	case gap.Kind == delivery.MissedDelete:
		return "missed the deletion of "
	case gap.Kind == delivery.Unknown:
		return "no record of which clusters received "
	case gap.Blocker.Jobs != "":
		return "has not passed the verification of "
	}
	return "missed "
}

// explainPendingSync describes a member that an automatic sync may update. wait is the result of findDelay.
func (a advisor) explainPendingSync(ctx context.Context, record *cachedRecord, account call.Account,
	gaps []delivery.Gap, wait Lag) Lag {
	if wait.Code != "" {
		return a.explainWait(ctx, record, gaps, wait)
	}

	const retryAdvice = `it is retried automatically; see "fairlead audit list"`
	switch record.PostponedBy(desired.ClusterOf(account)) {
	case "":
		return a.explainWait(ctx, record, gaps, Lag{Code: reasoncode.WaitingForRollout,
			Fix: "an automatic sync starts when no rollout of the group is running"})
	case reasoncode.NoMemberAvailable:
		lag := a.explainBlocker(delivery.Blocker{Code: reasoncode.NoMemberAvailable}, record.Lease)
		lag.Fix = retryAdvice
		return lag
	default:
		return Lag{Code: reasoncode.Interrupted, Reason: "an automatic sync could not finish", Fix: retryAdvice}
	}
}

func (a advisor) explainOutdated(gap delivery.Gap) Lag {
	if gap.IsUndo {
		return Lag{Code: reasoncode.Outdated, Reason: "a sync cannot repeat an undo",
			Fix: "run the Undo Rollout stage again, or deploy the version that you want"}
	}
	if gap.IsEarlierVersion {
		return Lag{Code: reasoncode.Outdated, Reason: "a sync does not change an earlier version",
			Fix: "run the stage again, or delete that version"}
	}

	reason := "a sync cannot repeat the resource's last change"
	if delivery.IsFailedVerification(gap.Blocker.Code) {
		reason = fmt.Sprintf("the last attempt did not succeed (%s), and %s", gap.Blocker.Code, reason)
	}
	return Lag{Code: reasoncode.Outdated, Reason: reason,
		Fix: `see "fairlead group show ` + shell.Quote(a.spec.Name) + `"; unless a rollout is running, ` +
			"deploy again or roll back the failed one"}
}

// explainRestore describes a member that was current at the time of a restored backup.
func (a advisor) explainRestore() Lag {
	return Lag{IsUnknown: true, Code: reasoncode.Unknown,
		Reason: "the database was restored, so later deploys may not be recorded",
		Fix: `see "fairlead group drift ` + shell.Quote(a.spec.Name) +
			`", repeat the lost deploys and deletes through the group, and ` + a.runSync}
}

func (a advisor) explainBlocker(b delivery.Blocker, lease delivery.SyncLease) Lag {
	group := shell.Quote(a.spec.Name)
	lag := Lag{Code: b.Code, Reason: fmt.Sprintf("the last sync did not update it (%s)", b.Code),
		Fix: `see "` + a.command + ` --dry-run", then sync or deploy again`}
	switch {
	case b.Code == reasoncode.Progressing && b.RolloutID == lease.RolloutID:
		lag.Reason = "an automatic sync has started"
		lag.Fix = `run "fairlead group status ` + group + ` --watch"`
	case b.Code == reasoncode.MembersDisagree:
		lag.Reason = "other members no longer run that release"
		lag.Fix = `see "fairlead group drift ` + group + `", and deploy the version that you want`
	case b.Code == reasoncode.DatabaseRestored:
		lag.Reason = "the database was restored, so that release may have been withdrawn"
		lag.Fix = `see "fairlead group drift ` + group + `", then deploy again or ` + a.runSync
	case b.Code == reasoncode.ReleaseFailed:
		lag.Reason = "the release failed its verification in other members"
		lag.Fix = `see "fairlead group show ` + group + `", then roll back, or fix the cause and ` + a.runSync
	case b.Code == reasoncode.FailedInOtherGroup:
		lag.Reason = "the release failed its verification in another group"
		lag.Fix = "deploy the version that you want, or rerun that verification and, if it passes, " + a.runSync
	case b.RolloutID != "": // The rollout explains more than any of the remaining codes.
		lag.Reason = fmt.Sprintf("the last attempt did not succeed (%s)", b.Code)
		lag.Fix = fmt.Sprintf(`see "fairlead group show %s --rollout %s", fix the cause, and %s`, group, b.RolloutID,
			a.runSync)
	case b.Code == reasoncode.VersionConflict:
		lag.Reason = "a version of that name has other content there"
		lag.Fix = "deploy again to create a new version"
	case b.Code == reasoncode.ValuesNotDeployed:
		lag.Reason = "its values are not known to have been deployed"
		lag.Fix = "to use the current values, " + a.runSync
	case b.Code == reasoncode.NoMemberAvailable:
		lag.Reason = "no other member that runs it could be read, or none has a ready pod"
	case b.Code == reasoncode.Outdated:
		lag.Reason = "a sync cannot repeat the last change of another resource of the application"
	case b.Code == reasoncode.Superseded:
		lag.Reason = "another group or a direct deploy has changed the application since"
	case b.Code == reasoncode.NotVerified:
		lag.Reason = "an older bridge did not store the verification Jobs"
		lag.Fix = "deploy again"
	case b.Code == reasoncode.ConcurrentChange:
		lag.Reason = "the resource was edited in the cluster"
		lag.Fix = fmt.Sprintf(`see "fairlead group drift %s"; to discard edits, run "%s --overwrite"`, group, a.command)
	case b.Code == reasoncode.Missing:
		lag.Reason = "the resource may have been deleted in the cluster"
		lag.Fix = "to create it, " + a.runSync
	case b.Code == reasoncode.RollbackIncomplete:
		lag.Reason = "it may have a version that was later rolled back"
		lag.Fix = a.runSync
	}
	return lag
}
