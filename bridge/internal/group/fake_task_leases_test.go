package group

import (
	"context"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/bridge/internal/group/tasklease"
)

// fakeTaskLeases is the store of a plugin that holds no leases. Package tasklease tests leases with a real database.
type fakeTaskLeases struct{ tasklease.Store }

func (fakeTaskLeases) FindTaskLease(context.Context, string) ([]store.TaskLease, error) {
	return nil, nil
}

func (fakeTaskLeases) CreateTaskLease(context.Context, store.TaskLease) error { return nil }

func (fakeTaskLeases) PruneTaskLeases(context.Context, time.Duration) error { return nil }
