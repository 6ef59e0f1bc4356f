package group

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/core/store"
)

func (b *fakeBridge) readDelivery(group string, locked ...string) store.GroupDelivery {
	d := store.GroupDelivery{Content: b.deliveries[group], Objects: map[string]store.GroupObject{}}
	for _, o := range b.desired {
		if !slices.Contains(locked, o.Object) {
			o.EncryptedManifest, o.User = nil, ""
		}
		if o.Group == group {
			d.Objects[o.Object] = o
		}
	}
	return d
}

func (b *fakeBridge) GroupDeliveryRevisions(ctx context.Context) (map[string]string, error) {
	revisions := map[string]string{}
	return revisions, b.query(ctx, "Deliveries", func() {
		for _, spec := range b.specs {
			revisions[spec.Name] = toJSON(b.readDelivery(spec.Name))
		}
	})
}

func (b *fakeBridge) FindGroupDelivery(ctx context.Context, group string) (d store.GroupDelivery, err error) {
	err = b.query(ctx, "Deliveries", func() { d = b.readDelivery(group) })
	return d, err
}

func (b *fakeBridge) UpdateGroupState(ctx context.Context, group string, keys []string,
	update func(*store.GroupDelivery) error) (err error) {
	queryErr := b.query(ctx, "Put", func() {
		d := b.readDelivery(group, keys...)
		d.UpdatedAt = time.Now().UnixMilli()
		if err = update(&d); err != nil {
			return
		}
		b.deliveries[group] = d.Content
		for _, key := range keys {
			delete(b.desired, [2]string{group, key})
			if o, exists := d.Objects[key]; exists {
				b.desired[[2]string{group, key}] = o
			}
		}
	})
	return cmp.Or(queryErr, err)
}

func (b *fakeBridge) LastRestore(ctx context.Context) (at int64, err error) {
	err = b.query(ctx, "Deliveries", func() { at = b.restoredAt })
	return at, err
}

func (b *fakeBridge) AddAuditEntry(ctx context.Context, a store.AuditEntry) error {
	return b.query(ctx, "Audit", func() { b.audit = append(b.audit, a) })
}
