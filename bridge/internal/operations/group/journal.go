package group

import (
	"context"
	"crypto/rand"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/operations/group/rollout"
	"github.com/fairlead/fairlead/bridge/internal/store"
)

const (
	// journalTimeout limits one round of queries.
	journalTimeout = 10 * time.Second
	// interruptedTimeout is how long a running rollout may be without an owner before it counts as interrupted.
	interruptedTimeout = 5 * time.Minute
	// journalTTL is how long rollouts stay in the journal, and so how long an undo knows about a stopped rollout.
	journalTTL = 7 * 24 * time.Hour
	// sweepInterval is how often the journal is cleaned up, and maxSweptRows how many old rows are deleted at a time.
	sweepInterval, maxSweptRows = time.Minute, 100
)

// interrupted is the journal's state for a rollout that lost its owner. It can still be resumed.
const interrupted = "interrupted"

// Journal stores the progress of rollouts, so that any bridge can resume, order or stop them (store.Store).
type Journal interface {
	BeginGroupChange(ctx context.Context, c store.GroupChange, objects ...string) error
	SaveGroupChange(ctx context.Context, c store.GroupChange) (mine bool, err error)
	KeepGroupChange(ctx context.Context, id, owner string) (mine bool, err error)
	TakeGroupChange(ctx context.Context, id, before, owner, bridge, state string) (mine bool, err error)
	StopGroupChange(ctx context.Context, id, reason string) error
	GroupChangeSignals(ctx context.Context, id string) (store.RolloutSignals, error)
	PutTaskPolls(ctx context.Context, tasks []string) error

	FindGroupChange(ctx context.Context, id string) ([]store.GroupChange, error)
	RecentGroupChanges(ctx context.Context, group string, limit int) ([]store.GroupChange, error)
	RunningGroupChanges(ctx context.Context, group string) ([]store.GroupChange, error)
	PipelineGroupChanges(ctx context.Context, group, pipeline string) ([]store.GroupChange, error)
	ObjectGroupChanges(ctx context.Context, group, object string, limit int) ([]store.GroupChange, error)
	ConcurrentGroupChanges(ctx context.Context, objects []string, within time.Duration) ([]store.GroupChange, error)
	SilentGroupChanges(ctx context.Context, silence time.Duration) ([]store.GroupChange, error)
	GroupParts(ctx context.Context, id string) ([]store.GroupPart, error)
	ForgetGroupChanges(ctx context.Context, age time.Duration, limit int) error
}

// Sealer encrypts what is stored (identity.Key).
type Sealer interface {
	Seal(name string, secret []byte) ([]byte, error)
	Open(name string, sealed []byte) ([]byte, error)
}

// Loop marks rollouts without an owner as interrupted and deletes old ones, until ctx ends.
func (g *Groups) Loop(ctx context.Context) error {
	ticker := time.NewTicker(sweepInterval)
	defer ticker.Stop()
	for {
		if err := g.sweep(ctx); err != nil && ctx.Err() == nil {
			g.Log.Debug("failed to clean up the rollout journal", "error", err.Error())
		}
		select {
		case <-ctx.Done():
			return nil
		case <-ticker.C:
		}
	}
}

func (g *Groups) sweep(ctx context.Context) error {
	silent, err := g.Journal.SilentGroupChanges(ctx, interruptedTimeout)
	if err != nil {
		return err
	}
	for _, c := range silent {
		mine, err := g.Journal.TakeGroupChange(ctx, c.ID, c.Owner, rand.Text(), g.Bridge, interrupted)
		if err != nil {
			return err
		}
		if mine { // Several bridges may have found it.
			g.metrics.ended(rollout.Stopped)
			g.Log.Warn("rollout interrupted: its bridge or Clouddriver stopped, and nothing resumed it",
				"group", c.Group, "rollout", c.ID, "change", c.Verb+" "+c.Target, "bridge", c.Bridge,
				"wavesStarted", c.Waves, "user", c.User)
		}
	}
	if err := g.DesiredState.ForgetGroupObjects(ctx, desiredStateTTL, maxSweptRows); err != nil {
		return err
	}
	return g.Journal.ForgetGroupChanges(ctx, journalTTL, maxSweptRows)
}
