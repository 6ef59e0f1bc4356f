package agentupgrade

import (
	"context"
	"fmt"
	"slices"
	"time"

	utilversion "k8s.io/apimachinery/pkg/util/version"

	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/internal/backoff"
	"github.com/fairlead/fairlead/internal/reasoncode"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
)

// reconnectDelay is how long a missing agent is given to return. Bridges close sessions to balance their load.
const reconnectDelay = 10 * time.Second

var errDisconnected = errorf(reasoncode.Disconnected,
	"the agent is not connected; retry when it is, or upgrade it in its cluster")

// preflight decides whether a Deployment is current, pending or skipped. The snapshot is nil if it cannot be read.
func (c *client) preflight(ctx context.Context, to target) (*adminv1.AgentUpgrade, *snapshot) {
	result := &adminv1.AgentUpgrade{Account: c.account, Namespace: c.namespace, Deployment: c.name, State: StatePending}
	s, err := c.readConnected(ctx)
	if err != nil {
		return setError(result, StateSkipped, err), nil
	}
	result.Agent, result.PreviousVersion = s.sessions[0].Name, s.sessions[0].Version
	result.Image = to.imageFor(s.container.Image)
	if s.record == nil &&
		!slices.ContainsFunc(s.sessions, func(a store.Agent) bool { return !to.isSatisfiedBy(a.Version) }) {
		result.State = StateCurrent
		return result, s
	}
	if err := c.checkAvailable(s); err != nil {
		return setError(result, StateSkipped, err), s
	}
	if s.record != nil {
		return setError(result, StatePending,
			errorf(reasoncode.Interrupted, "an earlier upgrade was interrupted, and will be repaired first")), s
	}
	if err := c.checkVersion(s, to); err != nil {
		return setError(result, StateSkipped, err), s
	}
	if err := c.checkPatchable(ctx, s, result.GetImage()); err != nil {
		result.Command = manualCommand(s, to)
		return setError(result, StateSkipped, err), s
	}
	return result, s
}

// readConnected returns a snapshot with at least one session.
func (c *client) readConnected(ctx context.Context) (s *snapshot, err error) {
	for attempt := 1; ; attempt++ {
		if len(c.upgrader.sessions(c.account)) == 0 {
			err = errDisconnected
		} else if s, err = c.read(ctx); err != nil {
			c.switchSession()
		} else if len(s.sessions) == 0 {
			err = errorf(reasoncode.AgentNotFound, "no pod of the Deployment is connected as an agent of the account")
		}
		if err == nil || attempt == 2 || reasoncode.FromError(err) == reasoncode.Forbidden ||
			backoff.Sleep(ctx, reconnectDelay) != nil {
			return s, err
		}
	}
}

// checkAvailable returns an error if the Deployment must not be changed right now.
func (c *client) checkAvailable(s *snapshot) error {
	switch {
	case s.record != nil && c.upgrader.isRunning(s.record):
		return errorf(reasoncode.Progressing, "another upgrade is running on bridge %s; retry when it ends, by %s at the latest",
			s.record.Bridge, s.record.Expires.UTC().Format(time.RFC3339))
	case s.deployment.Spec.Paused:
		return errorf(reasoncode.Paused, `the Deployment is paused; run "kubectl rollout resume", and retry`)
	case !s.isSettled() && (s.record == nil || s.hasOtherImage()):
		return errorf(reasoncode.NotReady,
			`the Deployment is rolling out or has unavailable pods; retry when "kubectl rollout status" succeeds`)
	}
	return c.checkFreezes(s)
}

func (c *client) checkFreezes(s *snapshot) error {
	for _, account := range s.accounts() {
		if err := c.upgrader.CheckFreeze(account); err != nil {
			return reasoncode.Frozen.Wrap(err)
		}
	}
	return nil
}

func (c *client) checkVersion(s *snapshot, to target) error {
	reported := s.sessions[0].Version
	if v, err := utilversion.ParseSemantic(reported); err == nil && isTooOld(to.version, v) {
		return errorf(reasoncode.Unsupported, "cannot downgrade from %s to %s; roll back one release at a time", v, to.version)
	}
	if image := s.container.Image; image == to.imageFor(image) {
		return errorf(reasoncode.Mismatch, "image %s reports version %s; push the correct image, and restart the agent", image, reported)
	}
	return nil
}

// checkPatchable returns an error if the user has to upgrade the Deployment in another way.
func (c *client) checkPatchable(ctx context.Context, s *snapshot, image string) error {
	if manager := findManager(&s.deployment); manager != "" {
		return errorf(reasoncode.ManagedExternally, "%s manages the agent; use it to deploy %s", manager, image)
	}
	if isPinned(s.container.Image, s.sessions[0].Version) {
		return errorf(reasoncode.ImagePinned, "image %s has a digest or a custom tag; choose its replacement", s.container.Image)
	}
	if err := c.patch(ctx, s, newRecord(s, image).gate(), true); err != nil {
		return fmt.Errorf("the agent cannot patch its Deployment: %w", err)
	}
	return nil
}
