package statusapi

import (
	"context"
	"fmt"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/doctor"
	"github.com/fairlead/fairlead/bridge/internal/identity"
	"github.com/fairlead/fairlead/internal/reasoncode"
)

// repairsQueryTimeout is short, because the status must also respond while the database is unavailable.
const repairsQueryTimeout = 500 * time.Millisecond

// repairProblems returns at most one finding, which counts the visible accounts whose cache is being repaired.
func (s *StatusHandler) repairProblems(ctx context.Context, visibility identity.Visibility) []doctor.Finding {
	ctx, cancel := context.WithTimeout(ctx, repairsQueryTimeout)
	defer cancel()
	repairs, pending := s.Repairs(ctx), 0
	all, _, _ := s.Registry.List()
	for _, a := range all {
		if name := a.Declaration.GetName(); repairs.IsPending(name) && a.IsConnected() && visibility.Includes(name) &&
			s.Registry.PauseReason(name) == "" {
			pending++
		}
	}
	if pending == 0 {
		return nil
	}
	return []doctor.Finding{{Code: reasoncode.CacheRepairPending,
		Text: fmt.Sprintf("the cache is being repaired after a database restore; accounts remaining: %d", pending)}}
}
