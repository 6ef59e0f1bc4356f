package accounts

import (
	"slices"

	"google.golang.org/protobuf/proto"

	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

const (
	maxCachedFieldSets = 1000
	// maxCachedFieldBytes bounds the encoded size of all cached fields.
	maxCachedFieldBytes = 256 << 10
)

// fieldCache lets accounts share equal labels, permissions, kinds and namespaces, which are immutable. Unlike
// resourcePool, it counts no references, because that would cost more than a small value that only one account has.
// A full cache starts again. The zero value is ready to use. Registry.mu guards the cache.
type fieldCache struct {
	byEncoding map[string]*linkv1.Account
	bytes      int
}

// share replaces the fields of an account that has no readers yet.
func (c *fieldCache) share(a *Account) {
	d := a.Declaration
	d.Labels = c.intern(&linkv1.Account{Labels: d.GetLabels()}).GetLabels()
	d.Permissions = c.intern(&linkv1.Account{Permissions: d.GetPermissions()}).GetPermissions()
	d.CustomResources = slices.Clip(
		c.intern(&linkv1.Account{CustomResources: d.GetCustomResources()}).GetCustomResources())
	d.Kinds = c.internStrings(d.GetKinds())
	d.OmitKinds = c.internStrings(d.GetOmitKinds())
	d.Namespaces = c.internStrings(d.GetNamespaces())
	d.OmitNamespaces = c.internStrings(d.GetOmitNamespaces())
	if a.Facts != nil {
		a.Facts.Namespaces = c.internStrings(a.Facts.GetNamespaces())
	}
	if access := a.Facts.GetAccess(); access != nil {
		access.Permissions = c.internStrings(access.GetPermissions())
	}
}

// internStrings returns an equal list without spare capacity, so that an append cannot affect another account.
func (c *fieldCache) internStrings(list []string) []string {
	if len(list) == 0 {
		return nil
	}
	return slices.Clip(c.intern(&linkv1.Account{Namespaces: list}).GetNamespaces())
}

// intern returns a message that equals fields.
func (c *fieldCache) intern(fields *linkv1.Account) *linkv1.Account {
	encoding, err := proto.MarshalOptions{Deterministic: true}.Marshal(fields)
	if err != nil || len(encoding) == 0 || len(encoding) > maxCachedFieldBytes {
		return fields
	}
	if shared := c.byEncoding[string(encoding)]; shared != nil {
		return shared
	}

	isFull := len(c.byEncoding) == maxCachedFieldSets || c.bytes+len(encoding) > maxCachedFieldBytes
	if isFull || c.byEncoding == nil {
		*c = fieldCache{byEncoding: map[string]*linkv1.Account{}}
	}
	c.byEncoding[string(encoding)] = fields
	c.bytes += len(encoding)
	return fields
}
