package builtin

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/fairlead/fairlead/bridge/internal/core/accounts/inherit"
	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/internal/clusterid"
	"github.com/fairlead/fairlead/internal/permission"
	"github.com/fairlead/fairlead/internal/shell"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// Unchecked is the subject of a difference that stands for whatever could not be compared.
const Unchecked = "unchecked"

// Handover is the stored state of a replacement. Package handover compares the accounts, and this package admits only
// the agents that passed.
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
}

// Approval is the reservation of an account, with its handover.
type Approval struct {
	Handover

	reservation store.Reservation
}

func newApproval(reservation store.Reservation) Approval {
	a := Approval{reservation: reservation}
	_ = json.Unmarshal([]byte(reservation.HandoverJSON), &a.Handover) // Without valid JSON, nothing was approved.
	return a
}

// IsGranted reports whether an operator has allowed the replacement.
func (a Approval) IsGranted() bool { return a.reservation.Reason == ReasonApproved }

// statedPermissions returns the permissions that the replacement may add to those of the built-in account.
func (a Approval) statedPermissions() permission.Set {
	var stated permission.Set
	_ = json.Unmarshal([]byte(a.reservation.PermissionsJSON), &stated) // Without valid JSON, nothing was stated.
	return stated
}

// approvesAnyPermissions reports whether an operator has approved different permissions without stating a limit.
func (a Approval) approvesAnyPermissions() bool {
	return slices.Contains(a.Approved, inherit.Permissions) && !isStated(a.statedPermissions())
}

func isStated(p permission.Set) bool { return p.Unrestricted || len(p.Roles) > 0 }

func (h Handover) encode() string {
	text, _ := json.Marshal(h) // A Handover consists of strings.
	return string(text)
}

// Approval reads the approval of an account.
func (x *Index) Approval(ctx context.Context, name string) (Approval, error) {
	reservation, err := x.opts.Store.AccountReservation(ctx, name)
	return newApproval(reservation), err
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

// checkHandover returns the reason why a declaration must wait for a handover or has lost to one, or "". A dynamic
// account never waits here, because it is compared before it is stored.
func (x *Index) checkHandover(ctx context.Context, r Request, identity string, d, current *linkv1.Account) (string,
	error) {
	isDynamic := d.GetDynamic() != 0
	wasDynamic := current.GetDynamic() != 0
	if current != nil && isDynamic == wasDynamic {
		return "", nil // The owner changes its own account.
	}
	if current == nil && isDynamic {
		return "", nil
	}
	if isReplaceable, err := x.IsReplaceable(ctx, r.Name); err != nil || !isReplaceable {
		return "", err
	}
	approval, err := x.Approval(ctx, r.Name)
	if err != nil {
		return "", err
	}

	if isDynamic && approval.Match != nil {
		return fmt.Sprintf("an agent's configuration has replaced dynamic account %q; remove the dynamic account",
			r.Name), nil
	}
	if isDynamic || r.IsMigration {
		return "", nil
	}
	if approval.reservation.Reason == ReasonReturned {
		return x.checkResume(ctx, r.Name)
	}
	return x.mismatchReason(ctx, approval.Handover, identity, d), nil
}

// checkResume returns the reason why an agent's configuration cannot resume an account that never had an approval, or
// "". Such an account returns as it was, so the reservation of a dynamic account admits no other agent.
func (x *Index) checkResume(ctx context.Context, name string) (string, error) {
	rows, err := x.opts.Store.DynamicAccounts(ctx, []string{name})
	if err != nil || len(rows) == 0 {
		return "", err
	}
	return fmt.Sprintf(`name: %q is already used by a dynamic account; move the account with "fairlead adopt"`,
		name), nil
}

// mismatchReason returns why a declaration cannot take over an approved account yet, or "". It compares the cluster
// and the settings again, because either account can have changed since the comparison.
func (x *Index) mismatchReason(ctx context.Context, h Handover, identity string, d *linkv1.Account) string {
	differences := slices.Concat(h.Blockers, x.unapprovedSettings(ctx, h, d))
	if h.Match != nil && !h.Match.includesCluster(d.GetCluster()) {
		differences = append(differences, "cluster")
	}
	slices.Sort(differences)

	command := "fairlead adopt --accounts " + shell.Quote(d.GetName())
	if len(differences) > 0 {
		return fmt.Sprintf(`the agent does not match built-in account %q (%s); run "%s" to see the differences`,
			d.GetName(), strings.Join(slices.Compact(differences), ", "), command)
	}
	if h.Match == nil || !slices.Contains(h.Match.Identities, identity) {
		return fmt.Sprintf(`the agent is being compared with built-in account %q; run "%s" to see the result`,
			d.GetName(), command)
	}
	return ""
}

// IsVerified reports whether a comparison has seen the built-in account's cluster. m may be nil.
func (m *Match) IsVerified() bool { return m != nil && len(m.BuiltInCluster) > 0 }

func (m *Match) includesCluster(cluster []string) bool {
	if len(m.Cluster) > 0 && len(cluster) == 0 {
		return false
	}
	return clusterid.IsSame(m.Cluster, cluster)
}

// unapprovedSettings returns the names of the settings in which a declaration must not differ, but does.
func (x *Index) unapprovedSettings(ctx context.Context, h Handover, d *linkv1.Account) []string {
	settings, err := x.Settings(ctx, d.GetName())
	if err != nil {
		if slices.Contains(h.Approved, Unchecked) {
			return nil
		}
		return []string{Unchecked}
	}
	settings = proto.CloneOf(settings)
	settings.DefaultNamespace = cmp.Or(h.Match, &Match{}).DefaultNamespace

	var names []string
	for _, change := range inherit.Changes(settings, d) {
		if change.AffectsPipelines() && !slices.Contains(h.Approved, change.Setting) {
			names = append(names, change.Setting)
		}
	}
	return names
}
