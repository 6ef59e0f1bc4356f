package builtin

import (
	"context"
	"fmt"
	"slices"

	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/internal/accountname"
)

// The sources of dynamic accounts that may replace a built-in account without being synced from it.
const (
	// SourceMigration marks an account that was migrated from the Armory Scale Agent.
	SourceMigration = "migration"
	// SourceCopy marks a copy of a built-in account that was requested through the Armory Scale Agent's API.
	SourceCopy = "copy"
)

// IsMigrated reports whether a dynamic account was adopted, imported, copied or migrated.
func IsMigrated(row store.DynamicAccount) bool {
	return row.ImportedFrom != "" || row.Source == SourceMigration || row.Source == SourceCopy
}

// Conflict describes the built-in accounts whose names conflict with a name.
type Conflict struct {
	Accounts []Account
	// IsOnlyCached is true if cached rows are the only evidence of the accounts, because no plugin has reported.
	IsOnlyCached bool
	// Approval is the name's reservation.
	Approval Approval
}

// ReplaceableBy returns the accounts that Clouddriver would replace with an account of the given name.
func (c Conflict) ReplaceableBy(name string) []Account {
	return slices.DeleteFunc(slices.Clone(c.Accounts), func(a Account) bool { return !a.isReplaceableBy(name) })
}

// FindConflict reads the built-in accounts and the reservation of a name.
func (x *Index) FindConflict(ctx context.Context, name string) (Conflict, error) {
	found, err := x.find(ctx, name)
	if err != nil {
		return Conflict{}, err
	}
	c := Conflict{Accounts: found, IsOnlyCached: len(found) > 0 && found[0].isOnlyCached}
	if len(found) == 0 && x.IsTentative(store.ReservationKey{Name: name}) {
		return c, nil
	}
	c.Approval, err = x.Approval(ctx, name)
	return c, err
}

// Version identifies what the index knows about one name. FindConflict and Settings may have another result after it
// has changed.
type Version struct {
	hasReport   bool
	reports     uint64
	reservation uint64
}

// Version returns the current version of a name. It reads only memory.
func (x *Index) Version(name string) Version {
	x.mu.Lock()
	defer x.mu.Unlock()
	return Version{hasReport: x.reportsDigest != "", reports: x.reportVersions[accountname.Fold(name)],
		reservation: x.reservationVersions[name]}
}

// ReserveAsMigrated gives a name to a migrated account, unless the name has a reservation.
func (x *Index) ReserveAsMigrated(ctx context.Context, name string) error {
	key := store.ReservationKey{Name: name}
	if err := x.opts.Store.AddReservations(ctx, []store.ReservationKey{key}, ReasonMigrated); err != nil {
		return err
	}
	return x.cacheReservation(ctx, key, ReasonMigrated)
}

// IsFree reports whether no built-in account conflicts with a name.
func (x *Index) IsFree(ctx context.Context, name string) (bool, error) {
	found, err := x.find(ctx, name)
	return err == nil && len(found) == 0, err
}

// CheckGroup returns the reason to reject a new group, or "".
func (x *Index) CheckGroup(ctx context.Context, name string) (reason string, err error) {
	found, err := x.find(ctx, name)
	if err != nil || len(found) == 0 {
		return "", err
	}
	return fmt.Sprintf("name %q is already used by %s; choose another name", name, found[0]), nil
}
