package statusapi

import (
	"context"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/fairlead/fairlead/bridge/internal/admin/doctor"
	"github.com/fairlead/fairlead/bridge/internal/core/accounts/builtin"
	"github.com/fairlead/fairlead/bridge/internal/migrate/handover"
)

// replacementsTimeout limits the requests to the clusters of built-in accounts. Settings are compared regardless.
const replacementsTimeout = 20 * time.Second

// replacements lists the accounts that have the name of a built-in account, with their differences.
func (s *StatusHandler) replacements(ctx context.Context) *doctor.ReplacementsStatus {
	list, known, err := s.Registry.BuiltIn().Replacements(ctx, s.Registry.Declaration)
	status := &doctor.ReplacementsStatus{List: list, IsKnown: known, Err: err}
	if err != nil {
		return status
	}

	deadline := time.Now().Add(replacementsTimeout)
	status.Comparisons = make([]*handover.Comparison, len(list))
	var group errgroup.Group
	group.SetLimit(handover.MaxConcurrentComparisons)
	for i, r := range list {
		declared := s.Registry.Declaration(r.Name)
		if declared == nil || r.IsGroup || r.IsAmbiguous {
			continue
		}
		isCopy := r.Reason == builtin.ReasonMigrated && declared.GetDynamic() != 0
		group.Go(func() (err error) {
			if isCopy {
				status.Comparisons[i] = s.Handover.DiagnoseCopy(ctx, declared, deadline)
				return nil
			}
			status.Comparisons[i], err = s.Handover.Diagnose(ctx, declared, deadline)
			return err
		})
	}
	status.Err = group.Wait()
	return status
}
