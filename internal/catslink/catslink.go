// Package catslink converts between the types of package cats and link.v1 messages, so that packages cats and link do
// not depend on each other.
package catslink

import (
	"github.com/fairlead/fairlead/proto/cats"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// Records adapts an inventory to the link.Records interface.
type Records struct{ Inventory *cats.Inventory }

// Groups implements link.Records. It returns the row groups.
func (r Records) Groups() []*linkv1.Group {
	rowGroups := r.Inventory.Groups()
	list := make([]*linkv1.Group, 0, len(rowGroups))
	for _, g := range rowGroups {
		list = append(list, RowGroupToProto(g))
	}
	return list
}

// Digest implements link.Records.
func (r Records) Digest(g *linkv1.Group) (count, xor uint64) {
	return r.Inventory.Digest(RowGroupFromProto(g))
}

// Page implements link.Records.
func (r Records) Page(g *linkv1.Group, after string, limit int) []*linkv1.Entry {
	entries := r.Inventory.Page(RowGroupFromProto(g), after, limit)
	list := make([]*linkv1.Entry, 0, len(entries))
	for _, e := range entries {
		list = append(list, &linkv1.Entry{Key: e.Key, Hash: e.Hash})
	}
	return list
}

// Change implements link.Records.
func (r Records) Change(g *linkv1.Group, key string) (*linkv1.Change, bool) {
	c, ok := r.Inventory.Change(RowGroupFromProto(g), key)
	if !ok {
		return nil, false
	}
	return ChangesToProto([]cats.Change{c})[0], true
}

// RowGroupToProto converts a row group to its protobuf message.
func RowGroupToProto(g cats.Group) *linkv1.Group {
	return &linkv1.Group{Type: string(g.Type), RelType: string(g.RelType)}
}

// RowGroupFromProto converts a protobuf message to a row group.
func RowGroupFromProto(g *linkv1.Group) cats.Group {
	return cats.Group{Type: cats.Type(g.GetType()), RelType: cats.Type(g.GetRelType())}
}

// KeyFromProto converts a message to a key.
func KeyFromProto(k *linkv1.Key) cats.Key {
	return cats.Key{Type: cats.Type(k.GetType()), Scope: k.GetScope(), Name: k.GetName()}
}

// LinkFromProto converts a message to a link.
func LinkFromProto(l *linkv1.Link) cats.Link {
	return cats.Link{From: KeyFromProto(l.GetFrom()), To: KeyFromProto(l.GetTo())}
}

// ChangesToProto converts changes to messages, preserving their order.
func ChangesToProto(changes []cats.Change) []*linkv1.Change {
	list := make([]*linkv1.Change, 0, len(changes))
	for _, c := range changes {
		message := &linkv1.Change{}
		switch c.Kind {
		case cats.PutRow:
			message.Change = &linkv1.Change_PutRow{PutRow: &linkv1.Row{Key: keyToProto(c.Key), Body: c.Body}}
		case cats.DeleteRow:
			message.Change = &linkv1.Change_DeleteRow{DeleteRow: keyToProto(c.Key)}
		case cats.PutLink:
			message.Change = &linkv1.Change_PutLink{PutLink: linkToProto(c.Link)}
		case cats.DeleteLink:
			message.Change = &linkv1.Change_DeleteLink{DeleteLink: linkToProto(c.Link)}
		default:
			continue
		}
		list = append(list, message)
	}
	return list
}

func keyToProto(k cats.Key) *linkv1.Key {
	return &linkv1.Key{Type: string(k.Type), Scope: k.Scope, Name: k.Name}
}

func linkToProto(l cats.Link) *linkv1.Link {
	return &linkv1.Link{From: keyToProto(l.From), To: keyToProto(l.To)}
}

// RowGroupName returns the name of a row group for logs and errors.
func RowGroupName(g *linkv1.Group) string {
	if g.GetRelType() == "" {
		return g.GetType()
	}
	return g.GetType() + "→" + g.GetRelType()
}
