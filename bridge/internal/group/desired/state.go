package desired

import (
	"context"
	"log/slog"
	"strings"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/group/journal"
	"github.com/fairlead/fairlead/bridge/internal/group/registry"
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
	PutGroupObject(ctx context.Context, o store.GroupObject) error
	AddOutdatedGroupObject(ctx context.Context, o store.GroupObject) error
	ScaleGroupObject(ctx context.Context, group, object string, replicas *int32) error
	MarkGroupObjectStale(ctx context.Context, group, object string) error
	DeleteGroupObject(ctx context.Context, group, object string) error
	GroupObjects(ctx context.Context, group string, limit int) ([]store.GroupObject, error)
	PruneGroupObjects(ctx context.Context, age time.Duration, limit int, activeGroups ...string) error
	FindGroupObjects(ctx context.Context, group string, keys []string) ([]store.GroupObject, error)
	RestoreGroupObject(ctx context.Context, o store.GroupObject) error
	ReplaceSecret(ctx context.Context, name string, previous, encrypted []byte) (replaced bool, err error)

	GroupDeliveryRevisions(ctx context.Context) (map[string]string, error)
	FindGroupDelivery(ctx context.Context, group string) (store.GroupDelivery, error)
	UpdateGroupDelivery(ctx context.Context, group string, update func(store.GroupDelivery) ([]byte, error)) error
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

func encryptionContext(group, object string) string {
	return store.GroupObjectSecretPrefix + group + "/" + object
}

// Keys returns the keys under which the desired state may have the claimed objects. A stored manifest may
// not have specified a namespace.
func Keys(claims map[string]string) map[string]bool {
	keys := map[string]bool{}
	for key := range claims {
		keys[key] = true
		if parts := strings.SplitN(key, "/", 3); len(parts) == 3 {
			keys[parts[0]+"//"+parts[2]] = true
		}
	}
	return keys
}
