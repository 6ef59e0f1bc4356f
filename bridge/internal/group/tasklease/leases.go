package tasklease

import (
	"context"
	"fmt"
	"log/slog"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/bridge/internal/group/journal"
	clouddriverv1 "github.com/fairlead/fairlead/proto/gen/fairlead/clouddriver/v1"
)

const (
	// leaseTTL is how long a lease lasts without a renewal. The plugin renews its leases every two seconds.
	leaseTTL = 12 * time.Second
	// ResumeTimeout is how long a rollout waits for Clouddriver. Kubernetes takes more than five minutes to replace the
	// pod of a lost node.
	ResumeTimeout = 30 * time.Minute
	// expiredLeaseRetention is how long an expired lease is kept. Orca waits for a task for one hour.
	expiredLeaseRetention = 2 * time.Hour
	// maxCheckpointBytes limits one checkpoint, and maxAcquiredTasks limits the checkpoints in one response.
	maxCheckpointBytes, maxAcquiredTasks = 4 << 20, 8
)

// Store stores the leases. It is implemented by store.Store.
type Store interface {
	CreateTaskLease(ctx context.Context, l store.TaskLease) error
	SaveTaskLease(ctx context.Context, l store.TaskLease) (isHeld bool, err error)
	FindTaskLease(ctx context.Context, task string) ([]store.TaskLease, error)
	UpdateTaskLeases(ctx context.Context, u store.TaskLeaseUpdate) (renewed []string, err error)
	AcquireTaskLeases(ctx context.Context, holder string, ttl time.Duration, limit int) ([]store.TaskLease, error)
	RequireTaskPoll(ctx context.Context, task string, age time.Duration) error
	PruneTaskLeases(ctx context.Context, age time.Duration) error
}

// Leases serves the plugins' requests for the leases of their tasks.
type Leases struct {
	Store     Store
	Journal   *journal.Journal
	Encrypter journal.Encrypter
	Log       *slog.Logger
	// OnAcquire is called before a plugin gets a task.
	OnAcquire func()
}

// Save creates or renews a lease and replaces its checkpoint.
func (l *Leases) Save(ctx context.Context,
	m *clouddriverv1.SaveTaskRequest) (_ *clouddriverv1.SaveTaskResponse, err error) {
	ctx, cancel := context.WithTimeout(ctx, journal.QueryTimeout)
	defer cancel()
	row := store.TaskLease{TaskID: m.GetTask(), RolloutID: m.GetRollout(), Holder: m.GetHolder(),
		IsFromOrca: m.GetFromOrca(), Age: time.Duration(m.GetAgeMs()) * time.Millisecond}
	if size := len(m.GetCheckpoint()); size > 0 && size <= maxCheckpointBytes {
		row.EncryptedCheckpoint, err = l.Encrypter.Encrypt(store.CheckpointSecretPrefix+row.TaskID, m.GetCheckpoint())
		if err != nil {
			return nil, err
		}
	}
	isHeld, err := l.Store.SaveTaskLease(ctx, row)
	return &clouddriverv1.SaveTaskResponse{Held: isHeld, Resumable: row.EncryptedCheckpoint != nil}, err
}

// Sync updates the leases of one Clouddriver process, and gives that process the tasks that have no holder.
func (l *Leases) Sync(ctx context.Context,
	m *clouddriverv1.SyncTasksRequest) (*clouddriverv1.SyncTasksResponse, error) {
	ctx, cancel := context.WithTimeout(ctx, journal.QueryTimeout)
	defer cancel()
	renewed, err := l.Store.UpdateTaskLeases(ctx, store.TaskLeaseUpdate{Holder: m.GetHolder(),
		Running: m.GetRunning(), Released: m.GetReleased(), Finished: m.GetFinished()})
	response := &clouddriverv1.SyncTasksResponse{Renewed: renewed}
	if err != nil || !m.GetClaim() {
		return response, err
	}
	rows, err := l.Store.AcquireTaskLeases(ctx, m.GetHolder(), leaseTTL, maxAcquiredTasks)
	for _, row := range rows {
		task, err := l.prepareAcquiredTask(ctx, row)
		if err != nil {
			return nil, err // The leases expire again.
		}
		l.OnAcquire()
		response.Claimed = append(response.Claimed, task)
	}
	return response, err
}

// prepareAcquiredTask returns the message for an acquired lease, which the released protocol calls a claim.
func (l *Leases) prepareAcquiredTask(ctx context.Context,
	row store.TaskLease) (*clouddriverv1.SyncTasksResponse_Claim, error) {
	rollouts, err := l.Journal.RolloutsByID(ctx, []string{row.RolloutID})
	if err == nil && row.IsFromOrca { // Orca may have failed the stage before its first poll.
		err = l.Store.RequireTaskPoll(ctx, row.TaskID, leaseTTL)
	}
	if err != nil {
		return nil, err
	}
	task := &clouddriverv1.SyncTasksResponse_Claim{Task: row.TaskID, Rollout: row.RolloutID,
		AgeMs: uint64(max(0, row.Age.Milliseconds())), Recorded: len(rollouts) > 0}
	switch {
	case len(row.EncryptedCheckpoint) == 0:
		task.Problem = "the operation has no checkpoint"
	case len(rollouts) == 0 && row.Age > ResumeTimeout,
		len(rollouts) > 0 && rollouts[0].State == journal.StateInterrupted:
		task.Problem = fmt.Sprintf("it was stopped, or no Clouddriver was available for %.0f minutes",
			ResumeTimeout.Minutes())
	default:
		name := store.CheckpointSecretPrefix + row.TaskID
		if task.Checkpoint, err = l.Encrypter.Decrypt(name, row.EncryptedCheckpoint); err != nil {
			task.Problem = "the checkpoint cannot be decrypted; its encryption key may have been retired"
		}
	}
	l.Log.Info("a Clouddriver has claimed the task of a rollout", "rollout", row.RolloutID, "task", row.TaskID)
	return task, nil
}

// MayResume reports whether a rollout without a heartbeat must wait for Clouddriver.
func (l *Leases) MayResume(ctx context.Context, r store.Rollout) (bool, error) {
	if r.TaskID == "" || r.StopReason != "" || r.HeartbeatAge > ResumeTimeout {
		return false, nil
	}
	found, err := l.Store.FindTaskLease(ctx, r.TaskID)
	return len(found) > 0 && len(found[0].EncryptedCheckpoint) > 0, err
}

// EnsureLease makes a plugin acquire and fail the task of an interrupted rollout that an older plugin started.
func (l *Leases) EnsureLease(ctx context.Context, r store.Rollout) error {
	if r.TaskID == "" {
		return nil
	}
	return l.Store.CreateTaskLease(ctx, store.TaskLease{TaskID: r.TaskID, RolloutID: r.ID})
}

// Prune deletes the leases that no Clouddriver has acquired in time.
func (l *Leases) Prune(ctx context.Context) error {
	return l.Store.PruneTaskLeases(ctx, expiredLeaseRetention)
}
