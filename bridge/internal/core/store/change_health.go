package store

import (
	"slices"
	"sync"
)

// changeLogHealth tracks which readers cannot read the change log, so that they share one warning.
type changeLogHealth struct {
	mu           sync.Mutex
	failingKinds []ChangeKind
}

// reportUnreadableLog logs a warning when the first reader fails.
func (s *Store) reportUnreadableLog(kind ChangeKind, err error) {
	health := &s.changeLogHealth
	health.mu.Lock()
	defer health.mu.Unlock()
	if len(health.failingKinds) == 0 {
		s.log.Warn("cannot read the change log; every poll scans whole tables instead, which adds database load",
			"error", err, "fix", "check that the table fairlead_change exists and that the bridge's user can read it")
	}
	if !slices.Contains(health.failingKinds, kind) {
		health.failingKinds = append(health.failingKinds, kind)
	}
}

// reportReadableLog logs a message when the last reader recovers.
func (s *Store) reportReadableLog(kind ChangeKind) {
	health := &s.changeLogHealth
	health.mu.Lock()
	defer health.mu.Unlock()
	i := slices.Index(health.failingKinds, kind)
	if i < 0 {
		return
	}

	health.failingKinds = slices.Delete(health.failingKinds, i, i+1)
	if len(health.failingKinds) == 0 {
		s.log.Info("the change log is readable again")
	}
}
