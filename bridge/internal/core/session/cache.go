package session

import (
	"context"

	"github.com/fairlead/fairlead/bridge/internal/core/cache"
	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/proto/cats"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// Cache stores the resources that agents report. It is a cache.Writer, which documents the methods, or cache.Discard.
type Cache interface {
	Submit(ctx context.Context, write cache.Write, done func(cache.Result)) error
	Digest(ctx context.Context, account string, g *linkv1.Group, mode cache.VerifyMode) (count, xor uint64, err error)
	Digests(ctx context.Context, accounts []string, t cats.Type) (map[string]store.Digest, error)
	AuditDigests(ctx context.Context, groups map[string][]*linkv1.Group) (map[string][]*linkv1.Digest, error)
	GroupDigests(ctx context.Context, groups map[string][]*linkv1.Group) (map[string][]*linkv1.Digest, error)
	TypesWithoutLinkTable(ctx context.Context, types []cats.Type) ([]cats.Type, error)
	CreateLinkTable(ctx context.Context, t cats.Type) error
	PopulatedGroups(ctx context.Context) (map[cats.Group]bool, error)
	TakeRelocatedTypes() map[cats.Type]bool
	FindEditedGroups(ctx context.Context, account string) ([]*linkv1.Group, error)
	Entries(ctx context.Context, account string, g *linkv1.Group) ([]*linkv1.Entry, error)
	StoredGroups(ctx context.Context, account string) ([]*linkv1.Group, error)
	Sweep(ctx context.Context, fence store.Fence, g *linkv1.Group, keys []string) (deleted int, err error)
	FindOrphanedRows(ctx context.Context, accounts []string) (map[string][]*linkv1.Group, error)
	DeleteOrphanedRows(ctx context.Context, fence store.Fence, g *linkv1.Group) (deleted int, err error)
	LinkPolledRows(ctx context.Context, fence store.Fence) error
	FilterCachedTypes(account string, types []string) []string
}
