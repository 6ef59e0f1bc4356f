package desired

import (
	"context"
	"log/slog"
	"strings"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/base/groupspec"
	"github.com/fairlead/fairlead/bridge/internal/core/operations/call"
	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/bridge/internal/group/journal"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/delivery"
	"github.com/fairlead/fairlead/bridge/internal/group/registry"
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
