package builtin

import (
	"context"
	"encoding/json"
	"fmt"
	"hash/fnv"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/base/dirty"
	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/internal/accountname"
	"github.com/fairlead/fairlead/internal/permission"
)

const (
	kubernetes = "kubernetes"
	// reportTTL is three of the plugin's report intervals.
	reportTTL = 3 * time.Minute
)

// The reasons for a reservation. They are stored.
const (
	// ReasonFirst means that Clouddriver loaded the account or group before a built-in account had its name.
	ReasonFirst = "first"
	// ReasonUpgrade means that an earlier release, which did not check names, accepted the account or group.
	ReasonUpgrade = "upgrade"
	// ReasonMigrated means that the account was adopted, imported or migrated.
	ReasonMigrated = "migrated"
	// ReasonApproved means that an operator allowed the replacement.
	ReasonApproved = "approved"
	// ReasonReturned means that the account had a reservation when a user returned it, so a user can resume it.
	ReasonReturned = "released"
)

// Account is an account that Clouddriver defines itself.
type Account struct {
	Name        string         `json:"name"`
	Provider    string         `json:"provider"`
	Permissions permission.Set `json:"permissions"`
	// Owner is who serves the name in the reporting replica. It is empty if the name is not loaded.
	Owner Owner `json:"owner,omitempty"`
	// Settings is the result of EncodeSettings. It is empty if the settings are unknown.
	Settings json.RawMessage `json:"settings,omitempty"`
	// Cache is nil until the plugin has reported it.
	Cache *CacheSettings `json:"cache,omitempty"`
	// Polls has the status of each of the replica's caching agents. It is nil unless the account is returning.
	Polls map[string]PollStatus `json:"polls,omitzero"`

	// isOnlyCached is true if the account is known only from its cached rows.
	isOnlyCached bool
}

// IsKubernetes reports whether an agent could serve the account.
func (a Account) IsKubernetes() bool { return a.Provider == kubernetes }

func (a Account) String() string { return fmt.Sprintf("built-in account %q (%s)", a.Name, a.Provider) }

// isReplaceableBy reports whether Clouddriver would load an account with this name instead of a, and not next to it.
func (a Account) isReplaceableBy(name string) bool { return a.Name == name && a.Provider == kubernetes }

// Options configures an Index.
type Options struct {
	Store *store.Store
	// ApplicationsTable is Clouddriver's application table. It is empty in polling mode.
	ApplicationsTable string
	// GroupNames returns the names of all groups, in a new slice.
	GroupNames func() []string
	// OnChange is called after the built-in accounts or the reservations have changed.
	OnChange func()
}

// Index holds the built-in accounts and the reservations. It is safe for concurrent use.
type Index struct {
	opts     Options
	replicas *replicaReader
	// updateLock serializes updates, so that an older result cannot replace a newer one. It is a channel so that
	// waiting for it can be canceled. It guards reservationsCursor and cachedNames.
	updateLock         chan struct{}
	reservationsCursor store.ChangeCursor
	// cachedNames has the names that cacheReservation has set since the last refresh, possibly over a newer
	// reservation.
	cachedNames []string
	// changedNames holds the result of TakeChangedNames.
	changedNames dirty.Set

	mu            sync.Mutex
	reportsDigest string
	reported      map[string][]Account // by folded name
	reservations  map[store.ReservationKey]string
	// reportVersions has a checksum for each key of reported. reservationVersions has, for each reserved account, the
	// value of reservationChanges when its reservation was last read or written.
	reportVersions, reservationVersions map[string]uint64
	reservationChanges                  uint64
}

// New returns an empty index. Load must succeed before accounts are listed or admitted.
func New(opts Options) *Index {
	return &Index{opts: opts, updateLock: make(chan struct{}, 1), reservations: map[store.ReservationKey]string{},
		reservationsCursor: store.ChangeCursor{Kind: store.ReservationChanges, Digest: opts.Store.ReservationsDigest},
		replicas:           newReplicaReader(opts.Store.BuiltInReplicas), reservationVersions: map[string]uint64{}}
}

// Load reads the database. After an upgrade, it also gives the configured groups their reservations, which the
// migration cannot do.
func (x *Index) Load(ctx context.Context) error {
	placeholder := store.ReservationKey{Name: "*", IsGroup: true}
	if err := x.Refresh(ctx); err != nil || x.IsTentative(placeholder) {
		return err
	}
	var groups []store.ReservationKey
	for _, name := range x.opts.GroupNames() {
		groups = append(groups, store.ReservationKey{Name: name, IsGroup: true})
	}
	if err := x.opts.Store.AddReservations(ctx, groups, ReasonUpgrade); err != nil {
		return err
	}
	if _, err := x.opts.Store.DeleteReservation(ctx, placeholder); err != nil {
		return err
	}
	return x.Refresh(ctx)
}

// Refresh reads the changes that other bridges have made.
func (x *Index) Refresh(ctx context.Context) error {
	if _, err := x.refreshReports(ctx); err != nil {
		return err
	}
	return x.update(ctx, func() (changed bool, err error) {
		x.reservationsCursor.Recheck(x.cachedNames)
		err = x.opts.Store.ApplyChanges(ctx, &x.reservationsCursor, func(changes store.Changes) (err error) {
			if changes.All {
				changed, err = x.reloadAllReservations(ctx)
			} else {
				changed, err = x.reloadReservations(ctx, changes.Keys)
			}
			return err
		})
		if err == nil {
			x.cachedNames = nil
		}
		return changed, err
	})
}

func (x *Index) reloadAllReservations(ctx context.Context) (mayHaveChanged bool, err error) {
	reservations, err := x.opts.Store.Reservations(ctx)
	if err != nil {
		return false, err
	}
	x.mu.Lock()
	defer x.mu.Unlock()
	mayHaveChanged = len(reservations)+len(x.reservations) > 0 // A handover can change without its reason.
	x.reservations = reservations
	clear(x.reservationVersions)
	for key := range reservations {
		x.updateReservationVersion(key.Name)
	}
	x.changedNames.Add(allNames)
	return mayHaveChanged, nil
}

func (x *Index) reloadReservations(ctx context.Context, names []string) (mayHaveChanged bool, err error) {
	reservations, err := x.opts.Store.ReservationsOf(ctx, names)
	if err != nil {
		return false, err
	}
	x.mu.Lock()
	defer x.mu.Unlock()
	for _, name := range names {
		delete(x.reservations, store.ReservationKey{Name: name})
		delete(x.reservations, store.ReservationKey{Name: name, IsGroup: true})
	}
	maps.Copy(x.reservations, reservations)
	for _, name := range names {
		x.updateReservationVersion(name)
	}
	x.changedNames.Add(names...)
	return len(names) > 0, nil
}

// updateReservationVersion records that the reservation of an account may have changed. The caller must hold x.mu.
func (x *Index) updateReservationVersion(name string) {
	if x.reservations[store.ReservationKey{Name: name}] == "" {
		delete(x.reservationVersions, name)
		return
	}
	x.reservationChanges++
	x.reservationVersions[name] = x.reservationChanges
}

// checksums returns a checksum of the accounts of each name.
func checksums(reported map[string][]Account) map[string]uint64 {
	sums := make(map[string]uint64, len(reported))
	for name, accounts := range reported {
		sum := fnv.New64a()
		_ = json.NewEncoder(sum).Encode(accounts) // The accounts were decoded from JSON.
		sums[name] = sum.Sum64()
	}
	return sums
}

// refreshReports reads the reports if they have changed, and reports whether there are any.
func (x *Index) refreshReports(ctx context.Context) (bool, error) {
	digest, err := x.opts.Store.BuiltInReportsDigest(ctx)
	x.mu.Lock()
	unchanged := digest == x.reportsDigest
	x.mu.Unlock()
	if err != nil || unchanged {
		return digest != "", err
	}
	return digest != "", x.update(ctx, func() (bool, error) {
		reports, err := x.opts.Store.BuiltInReports(ctx)
		if err != nil {
			return false, err
		}
		reported := map[string][]Account{}
		for _, text := range slices.Compact(reports) {
			report, err := decodeReport(text)
			if err != nil {
				return false, err
			}
			for _, a := range report.Accounts {
				key := accountname.Fold(a.Name)
				reported[key] = append(reported[key], a)
			}
		}
		versions := checksums(reported)
		x.mu.Lock()
		defer x.mu.Unlock()
		x.reported, x.reportsDigest = reported, digest
		x.reportVersions = versions
		x.changedNames.Add(allNames)
		return true, nil
	})
}

func (x *Index) update(ctx context.Context, apply func() (changed bool, err error)) error {
	select {
	case x.updateLock <- struct{}{}:
	case <-ctx.Done():
		return ctx.Err()
	}
	changed, err := apply()
	<-x.updateLock
	if changed {
		x.opts.OnChange()
	}
	return err
}

// cacheReservation applies a stored change without reading all reservations. An empty reason deletes the reservation.
func (x *Index) cacheReservation(ctx context.Context, key store.ReservationKey, reason string) error {
	return x.update(ctx, func() (bool, error) {
		x.mu.Lock()
		defer x.mu.Unlock()
		x.cachedNames = append(x.cachedNames, key.Name)
		x.reservations[key] = reason
		x.changedNames.Add(key.Name)
		if reason == "" {
			delete(x.reservations, key)
		}
		x.updateReservationVersion(key.Name)
		return true, nil
	})
}

// Record stores the report of a Clouddriver replica. loaded lists the tentative accounts and groups that the replica
// has loaded. They get a reservation, unless another replica or the account storage has a built-in account with their
// name. Record returns the digest for Renew.
func (x *Index) Record(ctx context.Context, replica string, report Report,
	loaded []store.ReservationKey) (string, error) {
	text, err := report.encode()
	if err != nil {
		return "", err
	}
	if err := x.opts.Store.PutBuiltInReport(ctx, replica, text, reportTTL); err != nil {
		return "", err
	}
	return store.BuiltInReportDigest(text), x.reconcileReservations(ctx, loaded)
}

// Renew records that a replica's report is still true. It returns false if that report is no longer stored.
func (x *Index) Renew(ctx context.Context, replica, digest string) (bool, error) {
	return x.opts.Store.RenewBuiltInReport(ctx, replica, digest)
}

// reconcileReservations reserves the loaded names that are free, and deletes the reservations of deleted groups.
func (x *Index) reconcileReservations(ctx context.Context, loaded []store.ReservationKey) error {
	if err := x.Refresh(ctx); err != nil {
		return err
	}
	var free []store.ReservationKey
	for _, key := range loaded {
		found, err := x.findDefined(ctx, key.Name)
		if err != nil {
			return err
		}
		if len(found) == 0 {
			free = append(free, key)
		}
	}
	if err := x.opts.Store.AddReservations(ctx, free, ReasonFirst); err != nil {
		return err
	}
	groups := x.opts.GroupNames()
	for key := range x.copyReservations() {
		if key.IsGroup && key.Name != "*" && !slices.Contains(groups, key.Name) {
			if _, err := x.opts.Store.DeleteReservation(ctx, key); err != nil {
				return err
			}
		}
	}
	return x.Refresh(ctx)
}

// IsTentative reports whether an account or group has no reservation.
func (x *Index) IsTentative(key store.ReservationKey) bool {
	x.mu.Lock()
	defer x.mu.Unlock()
	return x.reservations[key] == ""
}

// IsContested reports whether an account or group has no reservation, and a plugin has reported its name.
func (x *Index) IsContested(key store.ReservationKey) bool {
	return x.IsTentative(key) && len(x.findReported(key.Name)) > 0
}

// MayReplace reports whether an account may have taken the name of a built-in account. Unlike IsReplacement, it does
// not read the database.
func (x *Index) MayReplace(name string) bool {
	x.mu.Lock()
	reason := x.reservations[store.ReservationKey{Name: name}]
	x.mu.Unlock()
	return reason != "" && reason != ReasonFirst || len(x.findReported(name)) > 0
}

func (x *Index) copyReservations() map[store.ReservationKey]string {
	x.mu.Lock()
	defer x.mu.Unlock()
	return maps.Clone(x.reservations)
}

// IsReported reports whether a Clouddriver has reported a built-in account whose name conflicts with name.
func (x *Index) IsReported(name string) bool { return len(x.findReported(name)) > 0 }

// Names returns the sorted names of the reported Kubernetes accounts, including those that agents replace.
func (x *Index) Names() []string {
	x.mu.Lock()
	defer x.mu.Unlock()
	var names []string
	for _, accounts := range x.reported {
		for _, a := range accounts {
			if a.Provider == kubernetes {
				names = append(names, a.Name)
			}
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

func (x *Index) findReported(name string) []Account {
	x.mu.Lock()
	defer x.mu.Unlock()
	if len(x.reported) == 0 {
		return nil
	}
	return slices.Clone(x.reported[accountname.Fold(name)])
}

// findDefined returns the reported and the stored built-in accounts that conflict with name.
func (x *Index) findDefined(ctx context.Context, name string) ([]Account, error) {
	found := x.findReported(name)
	stored, provider, err := x.opts.Store.FindClouddriverAccount(ctx, name)
	if provider != "" {
		found = append(found,
			Account{Name: stored.Name, Provider: provider, Permissions: permission.Parse(stored.Body)})
	}
	return found, err
}

// find returns the built-in accounts that conflict with name. Until a plugin has reported, cached rows are the only
// evidence of the accounts in Clouddriver's configuration.
func (x *Index) find(ctx context.Context, name string) ([]Account, error) {
	hasReport, err := x.refreshReports(ctx)
	if err != nil {
		return nil, err
	}
	found, err := x.findDefined(ctx, name)
	if err != nil || len(found) > 0 || hasReport || x.opts.ApplicationsTable == "" {
		return found, err
	}
	if cached, err := x.opts.Store.IsCachedByClouddriver(ctx, x.opts.ApplicationsTable, name); err != nil || !cached {
		return nil, err
	}
	return []Account{{Name: name, Provider: kubernetes, isOnlyCached: true}}, nil
}
