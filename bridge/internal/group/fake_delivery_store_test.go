package group

import (
	"cmp"
	"context"
	"slices"

	"github.com/fairlead/fairlead/bridge/internal/store"
)

func (b *fakeBridge) readDelivery(group string) store.GroupDelivery {
	d := store.GroupDelivery{Content: b.deliveries[group]}
	for _, o := range b.desired {
		if o.Group == group {
			d.Objects = append(d.Objects, o)
		}
	}
	slices.SortFunc(d.Objects, func(x, y store.GroupObject) int { return cmp.Compare(x.Object, y.Object) })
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

func (b *fakeBridge) UpdateGroupDelivery(ctx context.Context, group string,
	update func(store.GroupDelivery) ([]byte, error)) (err error) {
	queryErr := b.query(ctx, "Deliver", func() { b.deliveries[group], err = update(b.readDelivery(group)) })
	return cmp.Or(queryErr, err)
}

func (b *fakeBridge) LastRestore(ctx context.Context) (at int64, err error) {
	err = b.query(ctx, "Deliveries", func() { at = b.restoredAt })
	return at, err
}

func (b *fakeBridge) AddAuditEntry(ctx context.Context, a store.AuditEntry) error {
	return b.query(ctx, "Audit", func() { b.audit = append(b.audit, a) })
}
