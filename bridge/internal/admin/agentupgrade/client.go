package agentupgrade

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/fairlead/fairlead/bridge/internal/core/operations"
	"github.com/fairlead/fairlead/bridge/internal/core/operations/call"
	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/internal/backoff"
	"github.com/fairlead/fairlead/internal/reasoncode"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

const (
	requestTimeout        = 15 * time.Second
	pollInterval          = 2 * time.Second
	maxOutputBytes        = 4 << 20
	maxConcurrentRequests = 16
)

// client reads and patches one Deployment. It is not safe for concurrent use.
type client struct {
	upgrader                 *Upgrader
	account, namespace, name string
	// session is the session that runs the requests, or "" for any session of the account.
	session string
	// isPolling omits reads from the operation history.
	isPolling bool
	// ignoresFreeze is set while the client ends an upgrade, which must not stay half done during a freeze.
	ignoresFreeze bool
}

// via returns a client whose requests only one session runs.
func (c *client) via(session store.Agent, account string) *client {
	pinned := *c
	pinned.session, pinned.account = session.SessionID, account
	return &pinned
}

// switchSession selects the account's next session, so that a broken new pod cannot block its own removal.
func (c *client) switchSession() {
	sessions := append(c.upgrader.sessions(c.account), store.Agent{})
	i := slices.IndexFunc(sessions, func(a store.Agent) bool { return a.SessionID == c.session })
	c.session = sessions[(i+1)%len(sessions)].SessionID
}

type limitedBuffer struct{ data []byte }

func (b *limitedBuffer) Write(p []byte) (int, error) {
	if len(b.data)+len(p) > maxOutputBytes {
		return 0, fmt.Errorf("the response exceeds %d bytes", maxOutputBytes)
	}
	b.data = append(b.data, p...)
	return len(p), nil
}

// run runs an operation and returns its output. Every error has a reason code.
func (c *client) run(ctx context.Context, op *linkv1.Operation) ([]byte, *linkv1.Outcome, error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	op.Caller = &linkv1.Caller{User: call.CallerOf(ctx).User}
	var out limitedBuffer
	outcome, err := c.upgrader.Runner.Run(ctx, c.account, op,
		call.Options{IsMutation: op.GetPatch() != nil, Session: c.session, IsRepeatedRead: c.isPolling,
			IgnoresFreeze: c.ignoresFreeze}, &out)
	return out.data, outcome, classify(outcome, err)
}

func classify(outcome *linkv1.Outcome, err error) error {
	switch {
	case errors.As(err, new(*operations.FrozenError)):
		return reasoncode.Frozen.Wrap(err)
	case errors.As(err, new(*operations.DisconnectedError)):
		return errorf(reasoncode.Disconnected, "the agent is not connected, or its bridge is unreachable")
	case err != nil:
		return reasoncode.RequestFailed.Wrap(err)
	case outcome.GetState() != linkv1.Outcome_STATE_DONE:
		return errorf(reasoncode.OutcomeUnknown, "the agent did not complete a request: %s", outcome.GetReason())
	case len(outcome.GetFailures()) == 0:
		return nil
	}
	failure, code := outcome.GetFailures()[0], reasoncode.RequestFailed
	switch metav1.StatusReason(failure.GetReason()) {
	case metav1.StatusReasonForbidden:
		code = reasoncode.Forbidden
	case metav1.StatusReasonNotFound:
		code = reasoncode.ResourceNotFound
	}
	return errorf(code, "%s", failure.GetMessage())
}

func (c *client) get(ctx context.Context, get *linkv1.Get, into any) ([]*linkv1.Cause, error) {
	data, outcome, err := c.run(ctx, &linkv1.Operation{Operation: &linkv1.Operation_Get{Get: get}})
	if err != nil {
		return nil, err
	}
	return outcome.GetCauses(), json.Unmarshal(data, into)
}

func listItems[T any](ctx context.Context, c *client, request *linkv1.List) ([]T, error) {
	data, _, err := c.run(ctx, &linkv1.Operation{Operation: &linkv1.Operation_List{List: request}})
	if err != nil {
		return nil, err
	}
	var list struct{ Items []T }
	err = json.Unmarshal(data, &list)
	return list.Items, err
}

// patch applies a change unless the Deployment has changed since the snapshot. A dry run is unconditional.
func (c *client) patch(ctx context.Context, s *snapshot, ch change, dryRun bool) error {
	resourceVersion := s.deployment.ResourceVersion
	if dryRun {
		resourceVersion = ""
	}
	body, err := ch.marshalPatch(s.container.Name, resourceVersion)
	if err != nil {
		return err
	}
	op := &linkv1.Operation{Operation: &linkv1.Operation_Patch{Patch: &linkv1.Patch{Kind: deploymentKind,
		Namespace: c.namespace, Name: c.name, Type: "strategic", Patch: body, FieldManager: "fairlead-agent-upgrade"}}}
	if dryRun {
		op = &linkv1.Operation{Operation: &linkv1.Operation_Rehearsal{Rehearsal: &linkv1.Rehearsal{Operation: op}}}
	}
	_, _, err = c.run(ctx, op)
	return err
}

// tailLog returns the last log lines of a container, or nil if they are unavailable.
func (c *client) tailLog(ctx context.Context, pod, container string) []string {
	data, _, err := c.run(ctx, &linkv1.Operation{Operation: &linkv1.Operation_Logs{Logs: &linkv1.Logs{
		Namespace: c.namespace, Name: pod, Container: container, TailLines: new(int64(5)), LimitBytes: 4 << 10}}})
	if err != nil || len(data) == 0 {
		return nil
	}
	return strings.Split(strings.TrimSpace(string(data)), "\n")
}

// finalError is an error that poll does not retry.
type finalError struct{ error }

func (e finalError) Unwrap() error { return e.error }

// poll calls step with a new snapshot until it succeeds or fails for good. When ctx ends, poll returns the last error.
func (c *client) poll(ctx context.Context, step func(*snapshot) error) (last error) {
	c.isPolling, c.session = true, ""
	for {
		s, err := c.read(ctx)
		if err == nil {
			err = step(s)
		}
		code := reasoncode.FromError(err)
		if err == nil || errors.As(err, new(finalError)) || code == reasoncode.Frozen {
			return err
		}
		if code != reasoncode.NotReady {
			c.switchSession()
		}
		if last == nil || ctx.Err() == nil {
			last = err
		}
		if backoff.Sleep(ctx, pollInterval) == nil {
			continue
		}
		if errors.Is(ctx.Err(), context.Canceled) {
			return errorf(reasoncode.Interrupted, "the upgrade was interrupted")
		}
		return errorf(reasoncode.Timeout, "timed out: %w", last)
	}
}

// mapConcurrently returns the result of f for each item.
func mapConcurrently[T, R any](items []T, f func(T) R) []R {
	results := make([]R, len(items))
	slots := make(chan struct{}, maxConcurrentRequests)
	var workers sync.WaitGroup
	for i, item := range items {
		slots <- struct{}{}
		workers.Go(func() {
			results[i] = f(item)
			<-slots
		})
	}
	workers.Wait()
	return results
}
