package group

import (
	"context"
	"encoding/json"
	"errors"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/fairlead/fairlead/bridge/internal/group/rollout"
	"github.com/fairlead/fairlead/bridge/internal/store"
)

// journalQueryTimeout limits one query of the journal, or a short sequence of queries.
const journalQueryTimeout = 10 * time.Second

// journalTTL is how long rollouts stay in the journal. An undo ignores rollouts that are older.
const journalTTL = 7 * 24 * time.Hour

const (
	// abandonedRolloutTimeout is how long a running rollout may go without a heartbeat from its owner before it is
	// marked as interrupted.
	abandonedRolloutTimeout = 5 * time.Minute
	// planningTimeout applies instead while the plugin may be computing the plans of the next wave.
	planningTimeout = 30 * time.Minute
	// cleanupInterval is how often the journal is cleaned up. maxCleanupRows limits the rows that one statement
	// deletes.
	cleanupInterval, maxCleanupRows = time.Minute, 100
)

// stateInterrupted is the journal's state for a rollout whose owner has stopped writing heartbeats. Such a rollout can
// still be resumed.
const stateInterrupted = "interrupted"

// interruptedReason explains why such a rollout did not succeed.
const interruptedReason = "its bridge, Clouddriver or Fiat stopped, and nothing resumed the rollout"

// JournalStore stores the progress of rollouts, so that any bridge can resume or stop a rollout and detect conflicts.
// It is implemented by store.Store.
type JournalStore interface {
	RollbackStore

	CreateRollout(ctx context.Context, c store.Rollout, objects ...string) error
	SaveRollout(ctx context.Context, c store.Rollout) (owned bool, err error)
	HeartbeatRollout(ctx context.Context, id, owner string) (owned bool, err error)
	TakeOverRollout(ctx context.Context, id, before, owner, bridge, state string) (owned bool, err error)
	StopRollout(ctx context.Context, id, reason string) error
	RolloutSignals(ctx context.Context, id string) (store.RolloutSignals, error)
	RecordTaskPolls(ctx context.Context, tasks []string) error

	FindRollout(ctx context.Context, id string) ([]store.Rollout, error)
	RecentRollouts(ctx context.Context, group string, limit int) ([]store.Rollout, error)
	RunningRollouts(ctx context.Context, group string) ([]store.Rollout, error)
	PipelineRollouts(ctx context.Context, group, pipeline string) ([]store.Rollout, error)
	RolloutsOfObject(ctx context.Context, group, object string, limit int) ([]store.Rollout, error)
	ConcurrentRollouts(ctx context.Context, objects []string, window time.Duration) ([]store.Rollout, error)
	AbandonedRollouts(ctx context.Context, silence time.Duration) ([]store.Rollout, error)
	LegacyMemberResults(ctx context.Context, id string) ([]store.LegacyMemberResult, error)
	PruneRollouts(ctx context.Context, age time.Duration, limit int) error
}

// Encrypter encrypts and decrypts stored data. It is implemented by the bridge's encryption key.
type Encrypter interface {
	Encrypt(name string, secret []byte) ([]byte, error)
	Decrypt(name string, ciphertext []byte) ([]byte, error)
}

// Journal reads and writes the records of rollouts and rollbacks.
type Journal struct {
	JournalStore

	// Previous holds the objects as they were before and after each change.
	Previous *previousStates

	encrypter                 Encrypter
	bridgeName                string
	saveSlots, heartbeatSlots chan struct{}
}

// NewJournal returns the journal of the named bridge.
func NewJournal(s JournalStore, encrypter Encrypter, bridgeName string, metrics prometheus.Registerer) *Journal {
	return &Journal{JournalStore: s, Previous: newPreviousStates(s, encrypter, metrics), encrypter: encrypter,
		bridgeName: bridgeName, saveSlots: make(chan struct{}, maxConcurrentSaves),
		heartbeatSlots: make(chan struct{}, maxConcurrentHeartbeats)}
}

// RunCleanup marks rollouts without an owner as interrupted and deletes old rollouts, until ctx is done.
func (s *Supervisor) RunCleanup(ctx context.Context) error {
	ticker := time.NewTicker(cleanupInterval)
	defer ticker.Stop()
	for {
		if err := s.cleanUpJournal(ctx); err != nil && ctx.Err() == nil {
			s.Log.Debug("failed to clean up the rollout journal", "error", err.Error())
		}
		select {
		case <-ctx.Done():
			return nil
		case <-ticker.C:
		}
	}
}

// mayBePlanning reports whether a rollout may lack a heartbeat only because no bridge runs it while the plugin computes
// plans. Such a rollout is between two batches of members, and Orca still polls its task.
func (s *Supervisor) mayBePlanning(ctx context.Context, row store.Rollout) (bool, error) {
	if row.HeartbeatAge > planningTimeout || row.StopReason != "" || !isBetweenBatches(row) {
		return false, nil
	}
	signals, err := s.Journal.RolloutSignals(ctx, row.ID)
	return signals.TaskWasPolled && signals.TimeSinceLastPoll < cleanupInterval, err
}

// isBetweenBatches reports whether a rollout has members left to start and none in progress. It returns false for an
// unreadable record, which no bridge can resume and which must not block the cleanup of other rollouts.
func isBetweenBatches(row store.Rollout) bool {
	var summary rolloutSummary
	return json.Unmarshal([]byte(row.Plan), &summary) == nil && summary.State != nil &&
		summary.State.CountMembers(rollout.Pending) > 0 &&
		summary.State.CountMembers(rollout.Applying, rollout.Progressing, rollout.Soaking) == 0
}

func (s *Supervisor) cleanUpJournal(ctx context.Context) error {
	abandoned, err := s.Journal.AbandonedRollouts(ctx, abandonedRolloutTimeout)
	if err != nil {
		return err
	}
	for _, c := range abandoned {
		if c.Verb == store.RollbackVerb { // RunRollbacks resumes it.
			continue
		}
		if r, err := s.Journal.decodeRecord(ctx, c); err == nil && r.isAwaitedByStage() {
			if err := s.endAbandonedRollout(ctx, r); err != nil {
				return err
			}
			continue
		}
		switch planning, err := s.mayBePlanning(ctx, c); {
		case err != nil:
			return err
		case planning:
			continue
		}
		switch err := s.Journal.NewLease(c).TakeOver(ctx, c.Owner, stateInterrupted); {
		case errors.Is(err, errTakenOver): // Another bridge has found the same rollout, and reports it.
		case err != nil:
			return err
		default:
			s.recordOutcome(rollout.Stopped)
			s.Log.Warn("rollout interrupted: its bridge, Clouddriver or Fiat stopped, and nothing resumed it",
				"group", c.Group, "rollout", c.ID, "change", c.Verb+" "+c.Target, "bridge", c.Bridge,
				"wavesStarted", c.StartedWaveCount, "user", c.User)
		}
	}
	var activeGroups []string
	for _, spec := range s.Directory.Specs() {
		activeGroups = append(activeGroups, spec.Name)
	}
	if err := s.DesiredState.PruneGroupObjects(ctx, desiredStateTTL, maxCleanupRows, activeGroups...); err != nil {
		return err
	}
	if err := s.Journal.PruneRollouts(ctx, journalTTL, maxCleanupRows); err != nil {
		return err
	}
	return s.Journal.PrunePreviousStates(ctx, minPreviousStateTTL, journalTTL, maxPreviousStateBytes)
}
