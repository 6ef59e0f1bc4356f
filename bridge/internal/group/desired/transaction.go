package desired

import (
	"context"
	"encoding/json"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/bridge/internal/group/journal"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/delivery"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/history"
)

// This file changes the objects of a group together with the record of their deliveries.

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
