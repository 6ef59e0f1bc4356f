package agentupgrade

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/internal/reasoncode"
)

// cleanupTimeout limits the completion or the reversal of an upgrade that has stopped.
const cleanupTimeout = 2 * time.Minute

var errConcurrentChange = finalError{errorf(reasoncode.ConcurrentChange,
	"someone else changed the Deployment during the upgrade")}

// rollout is one attempt to upgrade a Deployment.
type rollout struct {
	client *client
	record *record
	target target
	before *snapshot

	// firstSeen records when each session and each problem was first observed.
	firstSeen map[string]time.Time
	// newPod is the pod that was checked last, and logLines is the end of its log after a failure.
	newPod   string
	logLines []string
}

func (r *rollout) execute(parent context.Context, timeout time.Duration) error {
	ctx, cancel := context.WithTimeout(parent, timeout)
	defer cancel()
	r.firstSeen = map[string]time.Time{}
	err := r.client.poll(ctx, func(s *snapshot) error { return r.start(ctx, s) })
	if err == nil {
		err = r.client.poll(ctx, func(s *snapshot) error { return r.advance(ctx, s) })
	}
	cleanupCtx, cancelCleanup := context.WithTimeout(context.WithoutCancel(parent), cleanupTimeout)
	defer cancelCleanup()
	hasFailed := err != nil && reasoncode.FromError(err) != reasoncode.Interrupted
	if hasFailed && r.newPod != "" {
		r.logLines = r.client.tailLog(cleanupCtx, r.newPod, r.before.container.Name)
	}
	image, cleanupErr := r.client.settle(cleanupCtx, r.record, hasFailed)
	switch {
	case cleanupErr != nil:
		return fmt.Errorf("%w; the Deployment is not cleaned up yet (%w); the bridges keep trying",
			cmp.Or(err, errors.New("the new version is running")), cleanupErr)
	case err == nil && image == r.record.Image:
		return nil
	case image == r.record.Previous.Image && err != nil:
		return fmt.Errorf("%w; restored image %s", err, image)
	}
	return fmt.Errorf("%w; the Deployment has image %s", cmp.Or[error](err, errConcurrentChange), image)
}

// start acquires the Deployment and adds a new pod. Like every step, it can be repeated after a lost response.
func (r *rollout) start(ctx context.Context, s *snapshot) error {
	switch before := r.before.deployment; {
	case s.isOwnedBy(r.record):
		return nil
	case s.record != nil || s.deployment.UID != before.UID || s.deployment.Generation != before.Generation:
		return errConcurrentChange
	}
	return r.client.patch(ctx, s, r.record.gate(), false)
}

// advance promotes the new version after it is verified, and returns nil when only new pods serve the accounts.
func (r *rollout) advance(ctx context.Context, s *snapshot) error {
	if !s.isOwnedBy(r.record) || s.container.Image != r.record.Image {
		return errConcurrentChange
	}
	session, err := r.checkNewPods(s)
	if err != nil {
		return err
	}
	if s.isGated() {
		if r.client.checkFreezes(s) != nil {
			return errorf(reasoncode.Frozen, `an account was frozen during the upgrade (see "fairlead freeze list")`)
		}
		if err := r.verify(ctx, s, session); err != nil {
			return err
		}
		if err := r.client.patch(ctx, s, r.record.promote(r.record.Image), false); err != nil {
			return err
		}
	}
	if s.isGated() || !s.isSettled() || slices.ContainsFunc(r.client.upgrader.sessions(r.client.account), r.isOld) {
		return errorf(reasoncode.NotReady, "the new pods have not replaced all old pods")
	}
	return nil
}

func (r *rollout) isOld(session store.Agent) bool {
	_, found := r.before.sessionOf(session.Name)
	return found
}

// settle ends an upgrade, and returns the Deployment's final image. It restores the previous image if the new one has
// failed or was never verified. An image that someone else has set is kept.
func (c *client) settle(ctx context.Context, r *record, hasFailed bool) (image string, err error) {
	c.ignoresFreeze = true
	defer func() { c.ignoresFreeze = false }()
	err = c.poll(ctx, func(s *snapshot) error {
		if image = s.container.Image; !s.isOwnedBy(r) {
			return nil
		}
		if image == r.Image && (hasFailed || s.isGated()) {
			image = r.Previous.Image
		}
		if s.isGated() || image != s.container.Image {
			if err := c.patch(ctx, s, r.promote(image), false); err != nil {
				return err
			}
		} else if s.isSettled() {
			// The original strategy, such as Recreate, is safe only after the rollout.
			return c.patch(ctx, s, r.finish(image), false)
		}
		return errorf(reasoncode.NotReady, "the rollout of image %s is incomplete", image)
	})
	return image, err
}

// repair ends an upgrade that no bridge is working on.
func (c *client) repair(ctx context.Context, abandoned *snapshot) error {
	ctx, cancel := context.WithTimeout(ctx, cleanupTimeout)
	defer cancel()
	if _, err := c.settle(ctx, abandoned.record, len(abandoned.causes) > 0); err != nil {
		return err
	}
	return c.poll(ctx, func(s *snapshot) error {
		if s.record == nil && !s.isSettled() {
			return errorf(reasoncode.NotReady, "the Deployment's status is out of date")
		}
		return nil
	})
}
