package accounts

import (
	"context"
	"errors"
	"fmt"

	"google.golang.org/protobuf/proto"

	"github.com/fairlead/fairlead/bridge/internal/core/accounts/decision"
	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/internal/clusterid"
	"github.com/fairlead/fairlead/internal/reasoncode"
	"github.com/fairlead/fairlead/internal/truncate"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// This file approves and records the moves of an account to another cluster. An approval is part of the stored
// declaration, so one transaction moves the account, consumes the approval and writes the audit entry.

// ErrNotBound means that no agent has declared the account.
var ErrNotBound = errors.New("the account is not bound to a cluster")

// AllowClusterMove allows an account to move once, to the cluster with the given identifier. If that is the account's
// current cluster, it confirms an unapproved move and withdraws any approval instead.
func (r *Registry) AllowClusterMove(ctx context.Context, name, cluster string) (isCurrent bool, err error) {
	err = r.writeWithRepair(ctx, name, func() (err error) {
		isCurrent, err = r.storeMoveApproval(ctx, name, cluster)
		return err
	})
	return isCurrent, err
}

func (r *Registry) storeMoveApproval(ctx context.Context, name, cluster string) (isCurrent bool, err error) {
	minRevision := r.minRevision(name)
	found, err := r.opts.Store.UpdateDeclaration(ctx, name, func(row store.Account) (string, error) {
		if err := r.checkNotRestored(row, minRevision); err != nil {
			return "", err
		}
		entry, err := decodeRow(row)
		if err != nil {
			return "", err
		}
		d := entry.Declaration
		d.ApprovedCluster = cluster
		isCurrent = decision.HasClusterID(d, cluster)
		if isCurrent {
			d.ApprovedCluster = ""
			d.MovedFrom = nil
		}
		return entry.encodeDeclaration()
	})
	if err != nil {
		return false, err
	}
	if !found {
		return false, ErrNotBound
	}
	return isCurrent, r.poll(ctx)
}

// moveAuditEntry returns the audit entry for replacing existing with next, or nil if the cluster stays the same.
// isReplacement is true if Policy.ReplaceAfter has admitted next, which is recorded even for the same cluster.
func (r *Registry) moveAuditEntry(existing, next *accountEntry, isReplacement bool) *store.AuditEntry {
	if existing == nil {
		return nil
	}
	from, to := existing.Declaration, next.Declaration
	if !isReplacement && decision.IsSameCluster(from, to) {
		return nil
	}
	isApproved := isReplacement || decision.IsMoveApproved(from, to)
	detail := fmt.Sprintf("approved=%t from=%q to=%q", isApproved, clusterid.Format(from.GetCluster()),
		clusterid.Format(to.GetCluster()))
	if decision.IsCopy(from, to) {
		detail += " copy=" + to.GetClusterMark()
	}
	if isReplacement {
		detail += " policy=replaceAfter"
	}
	return &store.AuditEntry{
		Actor:       truncate.Text("agent "+next.DeclaringAgent, 255),
		Bridge:      truncate.Text(r.opts.BridgeName, 190),
		Action:      "account.move",
		Target:      to.GetName(),
		Detail:      truncate.Text(detail, 2048),
		Outcome:     "ok",
		OutcomeCode: reasoncode.Succeeded,
	}
}

// isAwaitingApproval reports whether removing an account could give its name to a rejected agent without approval.
func (r *Registry) isAwaitingApproval(name string) bool {
	return r.opts.IsRejected != nil && r.opts.IsRejected(name)
}

// EnforcedBinding returns the only cluster that agents may use for an account, and the identifier of the cluster that
// it may move to.
func (r *Registry) EnforcedBinding(name string) (bound []string, approved string) {
	d := r.Declaration(name)
	return d.GetCluster(), d.GetApprovedCluster()
}

// withBoundCluster adds the enforced binding to an account's settings. A rejection alone would come too late, because
// an agent uses new credentials before the bridge learns about them.
func (r *Registry) withBoundCluster(name string, settings *linkv1.AccountSettings) *linkv1.AccountSettings {
	bound, _ := r.EnforcedBinding(name)
	if len(bound) == 0 {
		return settings
	}
	result := &linkv1.AccountSettings{BoundCluster: bound}
	proto.Merge(result, settings)
	return result
}
