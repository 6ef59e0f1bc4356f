package accounts

import (
	"testing"

	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

func TestMergeFacts_KeepsPendingKindsOnlyForSameCacheFields(t *testing.T) {
	stored := &linkv1.Facts{CacheFields: "full", PendingKinds: &linkv1.PendingKinds{Types: []string{"pod"}}}
	for fields, want := range map[string]*linkv1.PendingKinds{"full": stored.GetPendingKinds(), "reduced": nil} {
		reported := &linkv1.Facts{CacheFields: fields, PendingKinds: &linkv1.PendingKinds{}}
		if got := mergeFacts(stored, reported).GetPendingKinds(); got != want {
			t.Errorf("%s: got %v, want %v", fields, got, want)
		}
	}
}
