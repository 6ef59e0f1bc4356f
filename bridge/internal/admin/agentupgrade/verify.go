package agentupgrade

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/internal/reasoncode"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

const (
	// soakPeriod is how long the first new pod must stay connected before any old pod is removed.
	soakPeriod = 30 * time.Second
	// failureDelay is how long a problem may last. It allows the kubelet to retry an image pull.
	failureDelay = 20 * time.Second
	// slowFailureDelay applies instead to problems that often resolve themselves, such as a missing node.
	slowFailureDelay = 2 * time.Minute
)

var causeCodes = map[linkv1.Cause_Type]reasoncode.Code{
	linkv1.Cause_TYPE_IMAGE_PULL:      reasoncode.ImagePullFailed,
	linkv1.Cause_TYPE_CRASH_LOOP:      reasoncode.CrashLoop,
	linkv1.Cause_TYPE_OUT_OF_MEMORY:   reasoncode.OutOfMemory,
	linkv1.Cause_TYPE_MISSING_CONFIG:  reasoncode.MissingConfig,
	linkv1.Cause_TYPE_UNSCHEDULABLE:   reasoncode.Unschedulable,
	linkv1.Cause_TYPE_PROBE_FAILURE:   reasoncode.ProbeFailed,
	linkv1.Cause_TYPE_CREATION_DENIED: reasoncode.CreationDenied,
	linkv1.Cause_TYPE_CONTAINER_ERROR: reasoncode.ContainerError,
}

// age returns the time since the first call with a key.
func (r *rollout) age(key string) time.Duration {
	if r.firstSeen[key].IsZero() {
		r.firstSeen[key] = time.Now()
	}
	return time.Since(r.firstSeen[key])
}

func problemKey(pod string, code reasoncode.Code) string { return pod + "/" + string(code) }

// tolerate makes poll retry a pod's problem until it has lasted for delay.
func (r *rollout) tolerate(delay time.Duration, pod string, problem error) error {
	if r.age(problemKey(pod, reasoncode.FromError(problem))) >= delay {
		return finalError{problem}
	}
	return reasoncode.NotReady.Wrap(problem)
}

// checkNewPods returns the session of a new pod if all new pods are ready and connected with the target version.
func (r *rollout) checkNewPods(s *snapshot) (session store.Agent, err error) {
	err = errorf(reasoncode.NotReady, "no new pod was created")
	for _, pod := range s.pods {
		if pod.image == r.record.Image {
			r.newPod = pod.Name
			if session, err = r.checkPod(s, pod); err != nil {
				break
			}
		}
	}
	if errors.As(err, new(finalError)) {
		return session, err
	}
	return session, cmp.Or(r.checkCauses(s), err)
}

func (r *rollout) checkCauses(s *snapshot) error {
	for _, cause := range s.causes {
		code, delay := causeCodes[cause.GetType()], failureDelay
		if code == reasoncode.Unschedulable || code == reasoncode.ProbeFailed {
			delay = slowFailureDelay
		}
		if code != "" && !cause.GetTransient() {
			return r.tolerate(delay, cause.GetPod(), errorf(code, "the new pod failed: %s", cause.GetMessage()))
		}
	}
	return nil
}

func (r *rollout) checkPod(s *snapshot, pod agentPod) (store.Agent, error) {
	session, isConnected := s.sessionOf(pod.Name)
	isReady := false
	for _, status := range pod.Status.ContainerStatuses {
		if status.Name != s.container.Name {
			continue
		}
		if exit := cmp.Or(status.State.Terminated, status.LastTerminationState.Terminated); exit != nil {
			return session, finalError{errorf(reasoncode.CrashLoop, "the new agent exited with code %d (%s)",
				exit.ExitCode, exit.Reason)}
		}
		isReady = status.Ready
	}
	switch {
	case !isReady:
		return session, errorf(reasoncode.NotReady, "new pod %s is not ready", pod.Name)
	case !isConnected:
		return session, r.tolerate(slowFailureDelay, pod.Name,
			errorf(reasoncode.Disconnected, "new pod %s is not connected for account %q", pod.Name, r.client.account))
	case !r.target.matches(session.Version):
		return session, finalError{errorf(reasoncode.Mismatch, "image %s reports version %s instead of %s",
			pod.image, session.Version, r.target.build)}
	}
	// A later reconnect is a new problem.
	delete(r.firstSeen, problemKey(pod.Name, reasoncode.Disconnected))
	delete(r.firstSeen, problemKey(pod.Name, reasoncode.ProbeFailed))
	return session, nil
}

// verify returns nil if a new pod has stayed connected, can patch the Deployment, and serves the old pods' accounts.
func (r *rollout) verify(ctx context.Context, s *snapshot, session store.Agent) error {
	if r.age(session.SessionID) < soakPeriod {
		return errorf(reasoncode.NotReady, "new pod %s has been connected for less than %s", session.Name, soakPeriod)
	}
	accounts := s.accounts()
	if len(s.sessions) == 1 { // No old pod is connected.
		accounts = r.before.accounts()
	}
	err := r.client.via(session, r.client.account).patch(ctx, s, r.record.gate(), true)
	if err == nil {
		err = cmp.Or(mapConcurrently(accounts, func(account string) error {
			return r.checkAccount(ctx, s, session, account)
		})...)
	}
	if err != nil {
		return r.tolerate(failureDelay, session.Name,
			errorf(reasoncode.VerificationFailed, "the new agent cannot serve its accounts: %w", err))
	}
	return nil
}

// checkAccount returns an error if an account fails in the new session, unless it fails in the old pods too.
func (r *rollout) checkAccount(ctx context.Context, s *snapshot, session store.Agent, account string) error {
	if !slices.Contains(session.Accounts, account) {
		return fmt.Errorf("account %q is missing", account)
	}
	err := r.client.via(session, account).ping(ctx)
	if err != nil && (len(s.sessions) == 1 || slices.ContainsFunc(s.sessions, func(old store.Agent) bool {
		return old.Name != session.Name && r.client.via(old, account).ping(ctx) == nil
	})) {
		return fmt.Errorf("account %q: %w", account, err)
	}
	return ctx.Err()
}

// ping returns nil if the account's API server accepts the agent's credentials. It needs no permission.
func (c *client) ping(ctx context.Context) error {
	_, err := c.get(ctx, &linkv1.Get{Kind: "namespaces", Name: metav1.NamespaceSystem}, &struct{}{})
	if code := reasoncode.FromError(err); code == reasoncode.Forbidden || code == reasoncode.ResourceNotFound {
		return nil
	}
	return err
}
