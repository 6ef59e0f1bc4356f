package desired

import (
	"context"
	"encoding/json"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/group/journal"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/delivery"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/groupspec"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/history"
	"github.com/fairlead/fairlead/bridge/internal/group/registry"
	"github.com/fairlead/fairlead/bridge/internal/operations/call"
	"github.com/fairlead/fairlead/bridge/internal/store"
)

const (
	// TTL is how long the desired state keeps a superseded version, and the objects of a group that no
	// longer exists, after their last deploy.
	TTL = 90 * 24 * time.Hour
	// maxObjectKeyLength is the width of the database column that stores an object's key. A name has at most 253
	// characters, and a namespace has at most 63.
	maxObjectKeyLength = 400
)

// Store stores the last deployed manifest of each object of a group, which Sync applies. It is implemented
// by store.Store.
type Store interface {
	UpdateGroupState(ctx context.Context, group string, keys []string, update func(*store.GroupDelivery) error) error
	GroupObjects(ctx context.Context, group string, limit int) ([]store.GroupObject, error)
	PruneGroupObjects(ctx context.Context, age time.Duration, limit int, activeGroups ...string) error
	FindGroupObjects(ctx context.Context, group string, keys []string) ([]store.GroupObject, error)
	GroupDeliveryRevisions(ctx context.Context) (map[string]string, error)
	FindGroupDelivery(ctx context.Context, group string) (store.GroupDelivery, error)
	LastRestore(ctx context.Context) (int64, error)
}

// State reads and writes the last deployed manifests of all groups.
type State struct {
	Store

	Encrypter journal.Encrypter
	Directory *registry.Directory
	Journal   *journal.Journal
	Log       *slog.Logger
}

// RestoredAt returns when the database was last restored from a backup, in Unix milliseconds, or 0.
func (s *State) RestoredAt(ctx context.Context) (int64, error) {
	ctx, cancel := context.WithTimeout(ctx, journal.QueryTimeout)
	defer cancel()
	return s.LastRestore(ctx)
}

// ClustersOf returns the identities of a group's members.
func (s *State) ClustersOf(spec *groupspec.Spec) (clusters []delivery.Cluster) {
	for _, m := range s.Directory.Members(spec) {
		clusters = append(clusters, ClusterOf(m))
	}
	return clusters
}

// ClusterOf returns the identity of a member.
func ClusterOf(account call.Account) delivery.Cluster {
	c := delivery.Cluster{Name: account.Declaration.GetName()}
	for _, identifier := range account.Declaration.GetCluster() {
		if uid, isUID := strings.CutPrefix(identifier, "uid:"); isUID {
			c.UID = uid
		}
	}
	return c
}

// transaction is a group's desired state and its deliveries, which are stored together.
type transaction struct {
	*store.GroupDelivery

	state  *State
	group  string
	record *delivery.Record
	// versions describes Objects to the record. Only set and remove may change either map.
	versions map[string]delivery.Object
}

// newTransaction replaces a damaged record with an empty one, so that it does not block deploys.
func (s *State) newTransaction(group string, row *store.GroupDelivery) transaction {
	tx := transaction{GroupDelivery: row, state: s, group: group, record: &delivery.Record{},
		versions: map[string]delivery.Object{}}
	err := json.Unmarshal(row.Content, tx.record)
	if err != nil && len(row.Content) > 0 {
		s.Log.Warn("cannot read which members are behind", "group", group, "error", err)
		tx.record = &delivery.Record{}
	}

	for _, o := range row.Objects {
		tx.set(o)
	}
	tx.record.Init(tx.versions)
	return tx
}

func (tx transaction) set(row store.GroupObject) {
	tx.Objects[row.Object] = row
	if !history.RefOf(row.Object).IsJobOrPod() { // Only release 0.2.0 stored Jobs and Pods.
		tx.versions[row.Object] = delivery.Object{Version: delivery.NewVersion(row.AppliedAt, row.Replicas),
			IsOutdated: row.UntrackedChangeCount > 0}
	}
}

func (tx transaction) remove(key string) {
	delete(tx.Objects, key)
	delete(tx.versions, key)
}

// edit changes an object if it exists.
func (tx transaction) edit(key string, change func(*store.GroupObject)) {
	if row, exists := tx.Objects[key]; exists {
		change(&row)
		tx.set(row)
	}
}

func (tx transaction) markOutdated(key string) {
	tx.edit(key, func(row *store.GroupObject) { row.UntrackedChangeCount++ })
}

// put stores a row with an encoded operation. That is encrypted, because it may contain a Secret.
func (tx transaction) put(row store.GroupObject, content []byte) (err error) {
	row.Group = tx.group
	row.EncryptedManifest, err = tx.state.Encrypter.Encrypt(row.SecretName(), content)
	tx.set(row)
	return err
}

// update changes a group's record and the objects with the given keys atomically. change can run more than once, and
// must not block.
func (s *State) update(ctx context.Context, group string, keys []string, change func(transaction) error) error {
	ctx, cancel := context.WithTimeout(ctx, journal.QueryTimeout)
	defer cancel()
	var clusters []delivery.Cluster
	if spec := s.Directory.FindSpec(group); spec != nil {
		clusters = s.ClustersOf(spec)
	}

	return s.UpdateGroupState(ctx, group, keys, func(row *store.GroupDelivery) (err error) {
		tx := s.newTransaction(group, row)
		tx.record.AddMembers(clusters)
		if err := change(tx); err != nil {
			return err
		}
		tx.record.Prune(time.Now())
		row.Content, err = json.Marshal(tx.record)
		return err
	})
}

// LoadDeliveries returns the record of a group.
func (s *State) LoadDeliveries(ctx context.Context, group string) (*delivery.Record, error) {
	ctx, cancel := context.WithTimeout(ctx, journal.QueryTimeout)
	defer cancel()
	row, err := s.FindGroupDelivery(ctx, group)
	return s.newTransaction(group, &row).record, err
}

// UpdateDeliveries changes the record of a group atomically. update can run more than once, and must not block.
func (s *State) UpdateDeliveries(ctx context.Context, group string, update func(*delivery.Record)) error {
	return s.update(ctx, group, nil, func(tx transaction) error {
		update(tx.record)
		return nil
	})
}

// Withdraw marks the objects of a rollout as outdated. It leaves the replaced keys, unless they still have a manifest
// from that rollout.
func (s *State) Withdraw(ctx context.Context, r *journal.Record, replaced map[string]bool) error {
	if !r.Detail.ObjectsMarkedOutdated {
		return nil
	}
	keys := slices.Collect(maps.Keys(history.ManifestKeys(r.Detail.ClaimedObjects)))
	return s.update(ctx, r.Row.Group, keys, func(tx transaction) error {
		for _, key := range keys {
			if !replaced[key] || tx.releaseOf(key).RolloutID == r.Row.ID {
				tx.markOutdated(key)
			}
		}
		return nil
	})
}
