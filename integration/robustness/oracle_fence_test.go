package robustness

import (
	"context"
	"fmt"
	"regexp"
	"strconv"
	"testing"
	"time"
)

// rowPollInterval is well below the time after which the load overwrites a stale row.
const rowPollInterval = 200 * time.Millisecond

// resourceVersionPattern matches only rows with all fields, which are those of the replicas.
var resourceVersionPattern = regexp.MustCompile(`"resourceVersion":"(\d+)"`)

// rowVersion is the newest state in which a row was seen.
type rowVersion struct {
	resourceVersion uint64
	isDeleted       bool
}

// watchRows checks that no row returns to an earlier state, until stop is called. That is how a write of a replaced
// bridge or agent would show. A check at the end would miss it, because a later change or a repair overwrites it.
func (h *history) watchRows(t *testing.T) (stop func()) {
	if h.plan.severity == damaging {
		return func() {}
	}
	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan struct{})
	go func() {
		defer close(done)
		seen := map[string]rowVersion{}
		for sleep(ctx, rowPollInterval) {
			bodies, err := h.queryPairs(ctx, "SELECT id, body FROM cats_v1_service")
			if err != nil {
				continue // A fault has stopped the database.
			}
			if err := advanceRows(seen, bodies); err != nil {
				t.Errorf("at %s, %v", h.clock(time.Now()), err)
				return
			}
		}
		if len(seen) == 0 {
			t.Error("no row had a resource version")
		}
	}()
	stop = func() {
		cancel()
		<-done
	}
	t.Cleanup(stop)
	return stop
}

// advanceRows updates seen. It returns an error if a row is older than before, or has returned after its delete.
func advanceRows(seen map[string]rowVersion, bodies map[string]string) error {
	for id, before := range seen {
		if _, exists := bodies[id]; !exists {
			seen[id] = rowVersion{resourceVersion: before.resourceVersion, isDeleted: true}
		}
	}
	for id, body := range bodies {
		match := resourceVersionPattern.FindStringSubmatch(body)
		if match == nil {
			continue
		}
		current, err := strconv.ParseUint(match[1], 10, 64)
		if err != nil {
			return err
		}
		before := seen[id]
		if current < before.resourceVersion {
			return fmt.Errorf("row %s went back from version %d to %d", id, before.resourceVersion, current)
		}
		if current == before.resourceVersion && before.isDeleted {
			return fmt.Errorf("row %s was deleted, and returned with the same version %d", id, current)
		}
		seen[id] = rowVersion{resourceVersion: current}
	}
	return nil
}
