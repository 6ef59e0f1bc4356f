package storetest

import (
	"cmp"
	"context"

	"github.com/fairlead/fairlead/bridge/internal/core/store"
)

// GroupStateWriter is a store, or a fake of one.
type GroupStateWriter interface {
	UpdateGroupState(ctx context.Context, group string, keys []string, update func(*store.GroupDelivery) error) error
}

// PutGroupObject stores one object. Its AppliedAt defaults to the current time.
func PutGroupObject(ctx context.Context, s GroupStateWriter, o store.GroupObject) error {
	return s.UpdateGroupState(ctx, o.Group, []string{o.Object}, func(d *store.GroupDelivery) error {
		o.AppliedAt = cmp.Or(o.AppliedAt, d.UpdatedAt)
		d.Objects[o.Object] = o
		return nil
	})
}

// DeleteGroupObject deletes one object.
func DeleteGroupObject(ctx context.Context, s GroupStateWriter, group, key string) error {
	return s.UpdateGroupState(ctx, group, []string{key}, func(d *store.GroupDelivery) error {
		delete(d.Objects, key)
		return nil
	})
}
