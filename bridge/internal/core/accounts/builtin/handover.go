package builtin

import (
	"context"
	"encoding/json"
	"slices"

	"github.com/fairlead/fairlead/bridge/internal/core/accounts/inherit"
	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/internal/clusterid"
	"github.com/fairlead/fairlead/internal/permission"
)

// Unchecked is the subject of a difference that stands for whatever could not be compared.
const Unchecked = "unchecked"

// Handover is the stored state of a replacement. Package handover compares the accounts, and package decision admits
// only the agents that passed.
type Handover struct {
	// Approved lists the subjects of the differences that an operator has approved.
	Approved []string `json:"approved,omitempty"`
	// Blockers lists the subjects of the other differences in the last comparison.
	Blockers []string `json:"blockers,omitempty"`
	// Match is nil until a comparison has passed, and after a return.
	Match *Match `json:"match,omitempty"`
}

// Match describes the agents that passed a comparison.
type Match struct {
	// Identities holds the subjects of the agents' identities.
	Identities []string `json:"identities"`
	// Cluster is the cluster that the agents must declare. It is empty if an operator approved any cluster.
	Cluster []string `json:"cluster,omitempty"`
	// BuiltInCluster and DefaultNamespace are those of the built-in account.
	BuiltInCluster   []string `json:"builtInCluster,omitempty"`
	DefaultNamespace string   `json:"defaultNamespace,omitempty"`
	// RBACValues holds the Helm values with which a repeated join keeps the account's access. It can be empty.
	RBACValues string `json:"rbacValues,omitempty"`
}

// Approval is the reservation of an account, with its handover.
type Approval struct {
	Handover

	reservation store.Reservation
}

// NewApproval decodes a reservation.
func NewApproval(reservation store.Reservation) Approval {
	a := Approval{reservation: reservation}
	_ = json.Unmarshal([]byte(reservation.HandoverJSON), &a.Handover) // Without valid JSON, nothing was approved.
	return a
}

// IsGranted reports whether an operator has allowed the replacement.
func (a Approval) IsGranted() bool { return a.reservation.Reason == ReasonApproved }

// IsReserved reports whether the name has a reservation for any reason.
func (a Approval) IsReserved() bool { return a.reservation.Reason != "" }

// IsReturned reports whether the reservation is that of an account that a user returned, and that had no approval.
func (a Approval) IsReturned() bool { return a.reservation.Reason == ReasonReturned }

// OutlivesAccount reports whether the reservation applies to a new account. Any other reservation without an account is
// left over from an interrupted change.
func (a Approval) OutlivesAccount() bool { return a.IsGranted() || a.IsReturned() }

// StatedPermissions returns the permissions that the replacement may add to those of the built-in account.
func (a Approval) StatedPermissions() permission.Set {
	var stated permission.Set
	_ = json.Unmarshal([]byte(a.reservation.PermissionsJSON), &stated) // Without valid JSON, nothing was stated.
	return stated
}

// ApprovesAnyPermissions reports whether an operator has approved different permissions without stating a limit.
func (a Approval) ApprovesAnyPermissions() bool {
	return slices.Contains(a.Approved, inherit.Permissions) && !isStated(a.StatedPermissions())
}

func isStated(p permission.Set) bool { return p.Unrestricted || len(p.Roles) > 0 }

func (h Handover) encode() string {
	text, _ := json.Marshal(h) // A Handover consists of strings.
	return string(text)
}

// Approval reads the approval of an account.
func (x *Index) Approval(ctx context.Context, name string) (Approval, error) {
	reservation, err := x.opts.Store.AccountReservation(ctx, name)
	return NewApproval(reservation), err
}

// IsApproved reports whether an operator has allowed a replacement. It does not read the database.
func (x *Index) IsApproved(name string) bool {
	x.mu.Lock()
	defer x.mu.Unlock()
	return x.reservations[store.ReservationKey{Name: name}] == ReasonApproved
}

func (a Approval) grantedReservation() store.Reservation {
	reservation := a.reservation
	reservation.Reason = ReasonApproved
	reservation.HandoverJSON = a.encode()
	return reservation
}

// Grant allows a replacement, and stores its handover.
func (x *Index) Grant(ctx context.Context, a Approval) error {
	reservation := a.grantedReservation()
	if err := x.opts.Store.PutReservation(ctx, reservation); err != nil {
		return err
	}
	return x.cacheReservation(ctx, reservation.ReservationKey, reservation.Reason)
}

// UpdateHandover stores the handover of an approval, unless the approval has changed since it was read. It reports
// whether it stored a change.
func (x *Index) UpdateHandover(ctx context.Context, a Approval) (bool, error) {
	if a.encode() == a.reservation.HandoverJSON {
		return false, nil
	}
	updated, err := x.opts.Store.UpdateHandover(ctx, a.reservation, a.encode())
	if err != nil || !updated {
		return false, err
	}
	return true, x.Refresh(ctx)
}

// Revoke ends an approval. The remaining reservation applies only while the account exists.
func (x *Index) Revoke(ctx context.Context, name string) error {
	reservation := store.Reservation{ReservationKey: store.ReservationKey{Name: name}, Reason: ReasonMigrated}
	if err := x.opts.Store.PutReservation(ctx, reservation); err != nil {
		return err
	}
	return x.cacheReservation(ctx, reservation.ReservationKey, reservation.Reason)
}

// IsVerified reports whether a comparison has seen the built-in account's cluster. m may be nil.
func (m *Match) IsVerified() bool { return m != nil && len(m.BuiltInCluster) > 0 }

// IncludesCluster reports whether an agent in a cluster may use the match.
func (m *Match) IncludesCluster(cluster []string) bool {
	if len(m.Cluster) > 0 && len(cluster) == 0 {
		return false
	}
	return clusterid.IsSame(m.Cluster, cluster)
}
