package cluster

import (
	"errors"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/fairlead/fairlead/internal/testing/must"
)

func TestLastSeenTime_SelectsTimestamp(t *testing.T) {
	at := func(hour string) string { return "2026-01-01T" + hour + ":00:00Z" }
	for want, object := range map[string]map[string]any{
		at("05"): {"lastTimestamp": at("05"), "firstTimestamp": at("01"),
			"metadata": map[string]any{"creationTimestamp": at("09")}},
		at("06"): {"lastTimestamp": at("05"),
			"series": map[string]any{"lastObservedTime": "2026-01-01T06:00:00.000000Z"}},
		at("07"): {"lastTimestamp": nil, "eventTime": "2026-01-01T07:00:00.000000Z",
			"firstTimestamp": at("01")},
		at("02"): {"firstTimestamp": at("02"), "metadata": map[string]any{"creationTimestamp": at("09")}},
		at("09"): {"lastTimestamp": "yesterday", "series": 5,
			"metadata": map[string]any{"creationTimestamp": at("09")}},
		"0001-01-01T00:00:00Z": {},
	} {
		if got := lastSeenTime(object).Format(time.RFC3339); got != want {
			t.Errorf("%v: %s, want %s", object, got, want)
		}
	}
}

func TestEventExpiry_ExpiresInOrder(t *testing.T) {
	a := newEventExpirer("event", 2*time.Hour)
	start := time.Date(2026, 1, 1, 12, 0, 0, 0, time.UTC)
	track := func(path string, at time.Time) bool {
		return a.track(path, map[string]any{"lastTimestamp": at.Format(time.RFC3339)}, start)
	}
	for path, age := range map[string]time.Duration{"n/a": 90 * time.Minute, "n/b": time.Hour, "n/c": 30 * time.Minute,
		"n/gone": 100 * time.Minute, "n/future": -10 * time.Hour} {
		if !track(path, start.Add(-age)) {
			t.Errorf("%s is too old", path)
		}
	}
	if track("n/old", start.Add(-2*time.Hour)) {
		t.Error("an event of two hours ago is kept")
	}
	a.untrack("n/gone")
	track("n/a", start) // The Event recurs.
	for _, c := range []struct {
		after time.Duration
		over  []string
		next  time.Duration
	}{
		{0, nil, time.Hour}, {time.Hour, []string{"n/b"}, 90 * time.Minute},
		{95 * time.Minute, []string{"n/c"}, 2 * time.Hour},
		{2 * time.Hour, []string{"n/a", "n/future"}, 4 * time.Hour},
	} {
		expired, next := a.popExpired(start.Add(c.after))
		slices.Sort(expired)
		if !slices.Equal(expired, c.over) || !next.Equal(start.Add(c.next)) {
			t.Errorf("after %s: %v, then %s", c.after, expired, next.Sub(start))
		}
	}
	if len(a.expiresAt) != 0 || len(a.queue) != 0 {
		t.Errorf("%d, %d are left", len(a.expiresAt), len(a.queue))
	}
	if newEventExpirer("pod", time.Hour) != nil {
		t.Error("pods have an expiry")
	}
}

func TestQuota_KeepsFirstByNamespaceAndName(t *testing.T) {
	q := newCacheQuota(2)
	admit := func(path string, want bool, evicted string) {
		t.Helper()
		if ok, gotEvicted := q.admit(path); ok != want || gotEvicted != evicted {
			t.Errorf("%s: %v %q, want %v %q", path, ok, gotEvicted, want, evicted)
		}
	}
	refillRequested := func() bool {
		select {
		case <-q.refillRequests:
			return true
		default:
			return false
		}
	}
	admit("n/b", true, "")
	admit("n/c", true, "")
	q.remove("n/c")
	if refillRequested() {
		t.Error("refill requested although nothing was skipped")
	}
	admit("n/c", true, "")
	admit("n/d", false, "")
	admit("n/b", true, "")
	admit("n/a", true, "n/c")
	admit("n/b", true, "")
	q.remove("n/zzz")
	if refillRequested() {
		t.Error("refill requested after removing an uncached resource")
	}
	q.remove("n/a")
	if !refillRequested() {
		t.Error("no refill requested after a slot was freed")
	}
	q.remove("n/b")
	q.reset()
	if refillRequested() || len(q.cachedPaths) != 0 || q.overflowed {
		t.Errorf("a listing begins with %+v", q)
	}
	var unlimited *cacheQuota
	if ok, gotEvicted := unlimited.admit("n/x"); !ok || gotEvicted != "" || newCacheQuota(0) != nil {
		t.Error("an unlimited quota skipped a resource")
	}
}

func TestEventExpiry_StopsIfRemovalFails(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e := newEventExpirer(eventCacheType, time.Hour)
		e.track("default/e", map[string]any{"lastTimestamp": time.Now().Format(time.RFC3339)}, time.Now())
		err := e.run(must.Context(t, 2*time.Hour), func(string) error { return errSinkFailed })
		if !errors.Is(err, errSinkFailed) {
			t.Errorf("got %v", err)
		}
	})
}
