package store_test

import (
	"errors"
	"testing"

	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/bridge/internal/core/store/storetest"
	"github.com/fairlead/fairlead/internal/testing/must"
)

func TestAttach_ChecksResumeRequests(t *testing.T) {
	t.Parallel()
	s := storetest.Migrated(t).Open(t)
	ctx := t.Context()
	for _, account := range []string{"similar-holder", "removing"} {
		_, err := s.PutAccount(ctx, account, "{}", "agent", store.AccountPreconditions{})
		must.NoError(t, err)
		_, _, err = s.Attach(ctx, account, "i", 0)
		must.NoError(t, err)
	}

	_, isResumed, err := s.Attach(ctx, "similar-holder", "i ", 1)
	must.NoError(t, err)
	if isResumed {
		t.Error("another instance resumed the attach")
	}

	_, err = s.MarkAccountRemoving(ctx, "removing")
	must.NoError(t, err)
	if _, _, err := s.Attach(ctx, "removing", "i", 1); !errors.Is(err, store.ErrAccountRemoving) {
		t.Errorf("got the error %v, want %v", err, store.ErrAccountRemoving)
	}
	fences, err := s.Fences(ctx)
	must.NoError(t, err)
	if fences["removing"].Epoch != 1 {
		t.Errorf("a rejected attach changed the epoch to %d", fences["removing"].Epoch)
	}
}
