package store_test

import (
	"testing"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/bridge/internal/core/store/storetest"
)

func testFreezes(t *testing.T, d *storetest.DB) {
	s, ctx := d.Open(t), t.Context()
	millisFromNow := func(offset time.Duration) int64 { return time.Now().Add(offset).UnixMilli() }
	for _, list := range [][]store.Freeze{
		{{Pattern: "over", ExpiresAt: millisFromNow(-time.Second), Reason: "r", Actor: "ada"}},
		{{Pattern: "prod-*", ExpiresAt: millisFromNow(time.Hour), Reason: "first", Actor: "ada"},
			{Pattern: "a", ExpiresAt: millisFromNow(time.Hour), Reason: "größe", Actor: "ada"}},
		{{Pattern: "prod-*", ExpiresAt: millisFromNow(2 * time.Hour), Reason: "second", Actor: "bob"}},
	} {
		if err := s.PutFreezes(ctx, list); err != nil {
			t.Fatal(err)
		}
	}
	list, err := s.Freezes(ctx)
	if err != nil || len(list) != 2 || list[0].Pattern != "a" || list[0].Reason != "größe" ||
		list[1].Reason != "second" || list[1].Actor != "bob" ||
		(list[1].TimeRemaining-2*time.Hour).Abs() > time.Minute ||
		time.Since(time.UnixMilli(list[1].CreatedAt)).Abs() > time.Minute {
		t.Errorf("%+v, %v", list, err)
	}
	if n := d.CountRows(t, "fairlead_freeze", "TRUE"); n != 2 {
		t.Errorf("got %d rows, want 2: the expired freeze was not deleted", n)
	}
	if err := s.DeleteFreezes(ctx, []string{"a", "prod-eu"}); err != nil {
		t.Fatal(err)
	}
	if list, err := s.Freezes(ctx); err != nil || len(list) != 1 || list[0].Pattern != "prod-*" {
		t.Errorf("%+v, %v", list, err)
	}
}
