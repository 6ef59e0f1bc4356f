package session

import (
	"slices"
	"testing"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/core/store"
)

// On PostgreSQL, a scan for polled rows reads the row groups of the whole fleet.
func TestRecentHandovers_ScansOnlyAccountsThatWerePolled(t *testing.T) {
	t.Parallel()
	var h recentHandovers
	h.recordAttach("restarted", store.AttachResult{})
	h.recordAttach("adopted", store.AttachResult{})
	h.recordPolledRows("adopted")
	h.recordAttach("adopted", store.AttachResult{})
	h.recordPolledRows("adopted-long-ago")

	if got := h.polledAccounts(); !slices.Equal(got, []string{"adopted"}) {
		t.Errorf("got %q, want only the adopted account", got)
	}

	h.expire(time.Now().Add(lastPollPeriod))
	h.recordAttach("adopted", store.AttachResult{})

	if got := h.polledAccounts(); len(got) > 0 {
		t.Errorf("got %q after a later restart, want no account", got)
	}
}
