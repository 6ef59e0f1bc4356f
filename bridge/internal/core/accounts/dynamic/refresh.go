package dynamic

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/core/store"
)

// refresh updates the in-memory rows and assignment results.
func (s *Service) refresh(ctx context.Context) error {
	s.mu.Lock()
	writesBefore := s.writeSeq
	s.mu.Unlock()
	clock, err := s.opts.Store.NowMillis(ctx)
	if err != nil {
		return err
	}
	if err := s.versions.poll(ctx); err != nil {
		return err
	}
	versions := s.versions.byAccount
	var updated []string
	s.mu.Lock()
	for name, version := range versions {
		if row, ok := s.rows[name]; !ok || row.Version != version {
			updated = append(updated, name)
		}
	}
	s.mu.Unlock()
	rows, err := s.opts.Store.DynamicAccounts(ctx, updated)
	if err != nil {
		return err
	}
	results, err := s.opts.Store.AssignmentResults(ctx, s.resultsReadAtMillis-resultLookbackMillis)
	if err != nil {
		return err
	}
	if s.hasUnstableAccounts(rows) {
		// Refresh the directory, because choosing a placement needs all agents, including any that just connected to
		// another bridge.
		if err := s.opts.Directory.Refresh(ctx); err != nil {
			return err
		}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.clockOffsetMillis = clock - time.Now().UnixMilli()
	changed := !s.loaded || len(rows) > 0
	for name := range s.rows {
		if _, exists := versions[name]; !exists && s.lastWriteSeq[name] <= writesBefore {
			delete(s.rows, name)
			delete(s.lastWriteSeq, name)
			delete(s.assignmentResults, name)
			changed = true
		}
	}
	for _, row := range rows {
		if s.lastWriteSeq[row.Name] <= writesBefore {
			s.setRow(row) // Accept any version: the database may have been restored.
		}
	}
	for _, result := range results {
		if s.sessions[result.SessionID] == nil && s.rows[result.Account].Name != "" {
			s.cacheAssignmentResult(result)
		}
	}
	s.resultsReadAtMillis = clock
	s.loaded = true
	if changed {
		s.notifyChanged()
	}
	return nil
}

// refreshAgents updates the list of connected agents if the directory has changed. The caller must hold s.mu.
func (s *Service) refreshAgents() {
	// Read the generation before the agents, so that no later change is missed.
	generation := s.opts.Directory.Generation()
	if generation == s.agentsGeneration {
		return
	}
	s.agentsGeneration = generation
	previous := make(map[string]bool, len(s.agents)) // Use a map, because there can be thousands of agents.
	for _, agent := range s.agents {
		previous[agent.SessionID] = true
	}
	s.agents = s.opts.Directory.Agents()
	for i := range s.agents {
		s.hasNewAgents = s.hasNewAgents || !previous[s.agents[i].SessionID]
	}
}

// hasUnstableAccounts reports whether any account, in updated or in memory, is about to change state automatically.
func (s *Service) hasUnstableAccounts(updated []store.DynamicAccount) bool {
	isUnstable := func(row store.DynamicAccount) bool { return !isStable(row) }
	if slices.ContainsFunc(updated, isUnstable) {
		return true
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, row := range s.rows {
		if isUnstable(row) {
			return true
		}
	}
	return false
}

// putIfNewer stores a row in memory, unless a newer version is already there. The caller must hold s.mu.
func (s *Service) putIfNewer(row store.DynamicAccount) {
	if s.rows[row.Name].Version <= row.Version {
		s.setRow(row)
	}
}

// setRow replaces a row in memory and discards its outdated assignment results. The caller must hold s.mu.
func (s *Service) setRow(row store.DynamicAccount) {
	previous, existed := s.rows[row.Name]
	if existed && (previous.Attempt != row.Attempt || previous.Revision != row.Revision) {
		maps.DeleteFunc(s.assignmentResults[row.Name], func(_ string, result store.AssignmentResult) bool {
			return result.Revision < row.Revision || result.Attempt < row.Attempt
		})
	}
	s.rows[row.Name] = row
	if !existed || State(previous.State).IsBeingRemoved() != State(row.State).IsBeingRemoved() {
		// Clouddriver must also be notified of a new dynamic account, so that it does not serve that account itself.
		s.opts.Registry.NotifyChanged()
	}
}
