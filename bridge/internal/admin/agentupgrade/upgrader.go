package agentupgrade

import (
	"cmp"
	"context"
	"crypto/rand"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/core/operations/call"
	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/internal/reasoncode"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// These are the states of an adminv1.AgentUpgrade.
const (
	StateCurrent  = "current"
	StatePending  = "pending"
	StateSkipped  = "skipped"
	StateUpgraded = "upgraded"
	StateFailed   = "failed"
)

// These are the default and the range of the time that the new pods of a Deployment have to take over.
const (
	DefaultTimeout = 5 * time.Minute
	MinTimeout     = time.Minute
	MaxTimeout     = time.Hour
)

// Directory lists the connected agents and the running bridges.
type Directory interface {
	Refresh(ctx context.Context) error
	Agents() []store.Agent
	AgentsServing(account string) []store.Agent
	OtherBridges() []store.Bridge
}

// Upgrader plans and runs upgrades. It is safe for concurrent use.
type Upgrader struct {
	// BridgeVersion is the version of this build, and the default target. It must be a semantic version.
	BridgeName, BridgeVersion string
	Directory                 Directory
	Accounts                  func() (all []*linkv1.Account, complete bool)
	Runner                    call.Runner
	CheckFreeze               func(account string) error
	Store                     Store
	Log                       *slog.Logger

	// running has the IDs of this process's upgrades as keys.
	running sync.Map
}

// Upgrade upgrades one Deployment. It returns an error only for an invalid request. If ctx is canceled, it takes up to
// cleanupTimeout to leave the Deployment with a single version.
func (u *Upgrader) Upgrade(ctx context.Context, r *adminv1.UpgradeAgentRequest) (*adminv1.AgentUpgrade, error) {
	to, err := u.resolveTarget(r.GetVersion())
	if err != nil {
		return nil, err
	}
	timeout := cmp.Or(time.Duration(r.GetTimeoutSeconds())*time.Second, DefaultTimeout)
	if timeout < MinTimeout || timeout > MaxTimeout {
		return nil, errorf(reasoncode.InvalidField, "timeoutSeconds must be between %.0f and %.0f, got %d",
			MinTimeout.Seconds(), MaxTimeout.Seconds(), r.GetTimeoutSeconds())
	}
	if r.GetAccount() == "" || r.GetNamespace() == "" || r.GetDeployment() == "" {
		return nil, errorf(reasoncode.InvalidField, "account, namespace and deployment are required")
	}
	c := &client{upgrader: u, account: r.GetAccount(), namespace: r.GetNamespace(), name: r.GetDeployment()}
	result, s := c.preflight(ctx, to)
	if result.GetState() != StatePending {
		return result, nil
	}
	if s.record != nil {
		if err := c.repair(ctx, s); err != nil {
			return setError(result, StateFailed, fmt.Errorf("cannot repair an interrupted upgrade: %w", err)), nil
		}
		if result, s = c.preflight(ctx, to); result.GetState() != StatePending {
			return result, nil
		}
	}
	id := rand.Text()
	u.running.Store(id, true)
	defer u.running.Delete(id)
	rec := newRecord(s, result.GetImage())
	rec.ID, rec.Bridge, rec.Expires = id, u.BridgeName, time.Now().Add(timeout+cleanupTimeout)
	if err := c.track(ctx, rec); err != nil {
		return setError(result, StateFailed, err), nil
	}
	run := &rollout{client: c, record: rec, target: to, before: s}
	if err := run.execute(ctx, timeout); err != nil {
		result.LogLines = run.logLines
		return setError(result, StateFailed, err), nil
	}
	result.State = StateUpgraded
	return result, nil
}

// isRunning reports whether a bridge may still be working on a recorded upgrade.
func (u *Upgrader) isRunning(r *record) bool {
	if r.Bridge == u.BridgeName {
		_, found := u.running.Load(r.ID)
		return found
	}
	return time.Now().Before(r.Expires) &&
		slices.ContainsFunc(u.Directory.OtherBridges(), func(b store.Bridge) bool { return b.Name == r.Bridge })
}

// sessions returns the sessions that serve an account, oldest first.
func (u *Upgrader) sessions(account string) []store.Agent {
	list := u.Directory.AgentsServing(account)
	slices.SortStableFunc(list, func(a, b store.Agent) int { return cmp.Compare(a.ConnectedAt, b.ConnectedAt) })
	return list
}

func errorf(code reasoncode.Code, format string, args ...any) error {
	return code.Wrap(fmt.Errorf(format, args...))
}

func setError(result *adminv1.AgentUpgrade, state string, err error) *adminv1.AgentUpgrade {
	result.State, result.Message = state, err.Error()
	result.ReasonCode = string(cmp.Or(reasoncode.FromError(err), reasoncode.Unknown))
	return result
}
