package syncer

import (
	"context"

	"github.com/fairlead/fairlead/bridge/internal/group/capture"
	"github.com/fairlead/fairlead/bridge/internal/group/journal"
)

// findInterrupted returns the last sync that changed each member that is behind, if that sync was interrupted.
func (p *planner) findInterrupted(ctx context.Context) (map[string]capture.Attempt, error) {
	ctx, cancel := context.WithTimeout(ctx, journal.QueryTimeout)
	defer cancel()
	rows, err := p.Journal.RecentRollouts(ctx, p.spec.Name, journal.MaxRollbackCandidates)
	if err != nil {
		return nil, err
	}
	attempts, isDecided := map[string]capture.Attempt{}, map[string]bool{}
	for _, row := range rows {
		if row.Verb != journal.SyncVerb {
			continue
		}
		row.EncryptedDetail = nil
		r, err := p.Journal.DecodeRecord(ctx, row)
		if err != nil {
			return nil, err
		}
		isInterrupted := journal.IsInterruptedSync(row)
		for _, name := range r.State.ChangedNames() {
			if isInterrupted && !isDecided[name] {
				attempts[name] = capture.Attempt{RolloutID: row.ID, Keys: map[string]bool{}}
				for key, gap := range p.gaps[name] {
					attempts[name].Keys[key] = gap.DeployedAt <= row.StartedAt
				}
			}
			isDecided[name] = true
		}
	}
	return attempts, nil
}
