package session

import (
	"context"

	"github.com/fairlead/fairlead/bridge/internal/core/cache"
	"github.com/fairlead/fairlead/bridge/internal/core/cache/cachecheck"
	"github.com/fairlead/fairlead/bridge/internal/core/store"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// Cache stores the resources that agents report. It is a cache.Writer, which documents the methods, or cache.Discard.
type Cache interface {
	cachecheck.Cache

	Submit(ctx context.Context, write cache.Write, done func(cache.Result)) error
	Digest(ctx context.Context, account string, g *linkv1.Group, mode cache.VerifyMode) (count, xor uint64, err error)
	StoredGroups(ctx context.Context, account string) ([]*linkv1.Group, error)
	Sweep(ctx context.Context, fence store.Fence, g *linkv1.Group, keys []string) (deleted int, err error)
	DeleteOrphanedRows(ctx context.Context, fence store.Fence, g *linkv1.Group) (deleted int, err error)
	LinkPolledRows(ctx context.Context, fence store.Fence) error
	FilterCachedTypes(account string, types []string) []string
}
