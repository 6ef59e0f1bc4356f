package cacherepair

import (
	"slices"
	"time"
	"unique"

	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/internal/catslink"
	"github.com/fairlead/fairlead/proto/cats"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
	"github.com/fairlead/fairlead/proto/link"
)

// repairConfirmations is the number of extra comparisons that end a repair. Only an agent's digest reveals a row group
// that the backup lacks. The agent sends such digests along with its first response, so they precede the second.
const repairConfirmations = 2

// Progress is what a session knows about the row groups of an account.
type Progress struct {
	// InSync records whether each row group matches the cluster.
	InSync       map[unique.Handle[cats.Group]]bool
	ListFailures []*linkv1.ListFailure
}

func (p Progress) isInSync(group cats.Group) bool { return p.InSync[unique.Make(group)] }

// canCompare reports whether a repair must wait for a row group. While the agent cannot list some kinds, the repair
// skips those kinds, and the links and derived rows, which depend on all kinds. A failure that names no kind is usually
// an outage, so the repair then still waits for every kind.
func (p Progress) canCompare(group cats.Group) bool {
	if len(p.ListFailures) == 0 {
		return true
	}
	isDerived := group.RelType != "" || group.Type == cats.Applications || group.Type == cats.Clusters
	hasFailed := slices.ContainsFunc(p.ListFailures, func(f *linkv1.ListFailure) bool {
		return group.Type.Equal(cats.Type(f.GetType()))
	})
	return !isDerived && !hasFailed
}

// Attach is the repair state of an account during one attach. The session's lock guards it. The exported methods accept
// a nil Attach, which stands for an account that is not attached.
type Attach struct {
	repairer *Repairer
	account  string
	epoch    uint64
	// restore is the last restore that the database had recorded at the attach.
	restore   int64
	isPending bool
	// hasLostRows is true if the fence has recorded a loss since the attach.
	hasLostRows bool
	// customResources lets expectsMissingRows recognize moved rows.
	customResources []*linkv1.CustomResource
	// hasOnlyOwnRows is true if the attach found no rows and no built-in account, and no row group has differed since.
	hasOnlyOwnRows bool
	// storedGroups lists the row groups that had rows after the attach. It is valid once hasStoredGroups is set.
	storedGroups    []*linkv1.Group
	hasStoredGroups bool
	// confirmations counts the extra comparisons since a row group last differed. confirmingGroup is the subject of
	// the one in progress, or zero.
	confirmations   int
	confirmingGroup cats.Group
}

// Begin returns the repair state of an attach that took effect.
func (r *Repairer) Begin(account string, result store.AttachResult) *Attach {
	if r.isEnabled() {
		if r.opts.MayReplaceBuiltIn(account) {
			r.handovers.recordAttach(account, result)
		}
		r.unfinished.Add(account)
	}
	return &Attach{repairer: r, account: account, epoch: result.Epoch, restore: result.LastRestore,
		isPending: result.NeedsRepair, customResources: r.opts.Declaration(account).GetCustomResources()}
}

// IsWaiting reports whether the account has lost rows and waits for its repair to start.
func (a *Attach) IsWaiting() bool { return a != nil && a.hasLostRows }

// MayHavePolledRows reports whether a row group that has come into sync must be searched for rows of Clouddriver's
// polling. The cache checks find rows that appear later.
func (a *Attach) MayHavePolledRows() bool { return a == nil || !a.hasOnlyOwnRows }

// RecordStoredGroups accepts the result of link.ReadGroups.
func (a *Attach) RecordStoredGroups(epoch uint64, groups []*linkv1.Group) {
	if a == nil || a.epoch != epoch {
		return
	}
	a.hasOnlyOwnRows = len(groups) == 0 && !a.repairer.opts.MayReplaceBuiltIn(a.account)
	if a.isPending {
		a.storedGroups = groups
		a.hasStoredGroups = true
	}
}

// Observe applies an event of the state machine.
func (a *Attach) Observe(n link.Note) {
	if a == nil {
		return
	}
	if n.IsLoss && !a.isPending {
		a.repairer.queueLoss(n)
	}

	isConfirmation := n.What == link.NoteChecked && catslink.RowGroupFromProto(n.Group) == a.confirmingGroup
	if isConfirmation {
		a.confirmations++
		a.confirmingGroup = cats.Group{}
	}
	if n.What == link.NoteDiffers {
		a.hasOnlyOwnRows = false
		a.confirmations = 0
		a.confirmingGroup = cats.Group{}
	}
}

// confirm reports whether the repair has finished, and otherwise requests a confirmation that is due.
func (a *Attach) confirm(now time.Time, machine *link.Bridge, progress Progress) bool {
	isConfirming := a.confirmingGroup != cats.Group{}
	if isConfirming || !a.isInSync(progress) {
		return false
	}
	if a.confirmations >= repairConfirmations {
		return true
	}

	for key := range progress.InSync {
		if group := key.Value(); group.RelType == "" && progress.canCompare(group) {
			a.confirmingGroup = group
			machine.RequestComparison(now, a.account, &linkv1.Group{Type: string(group.Type)})
			break
		}
	}
	return false
}

// isInSync reports whether every row group that the database or the agent has named matches the cluster, as far as it
// can be compared.
func (a *Attach) isInSync(progress Progress) bool {
	if !a.hasStoredGroups {
		return false
	}
	for key, matches := range progress.InSync {
		if !matches && progress.canCompare(key.Value()) {
			return false
		}
	}
	for _, stored := range a.storedGroups {
		group := catslink.RowGroupFromProto(stored)
		if !progress.isInSync(group) && progress.canCompare(group) {
			return false
		}
	}

	// Applications are compared only after every kind was listed.
	applications := cats.Group{Type: cats.Applications}
	return progress.isInSync(applications) || !progress.canCompare(applications)
}

// expectsMissingRows reports whether a repair, a handover or a change of customResources explains missing rows. The
// comparison that found them still restores them.
func (a *Attach) expectsMissingRows(customResources []*linkv1.CustomResource) bool {
	if a.isPending || a.hasLostRows {
		return true
	}
	if a.repairer.handovers.contains(a.account) {
		return true
	}
	return !slices.EqualFunc(a.customResources, customResources, func(x, y *linkv1.CustomResource) bool {
		return x.GetKubernetesKind() == y.GetKubernetesKind()
	})
}
