package builtin

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/fairlead/fairlead/internal/backoff"
)

const (
	confirmationPollInterval = 200 * time.Millisecond
	// renewalGracePeriod is how long a wait lasts before it ignores stopped replicas. After a database outage, every
	// replica looks stopped until its next renewal.
	renewalGracePeriod = 5 * time.Second
)

// Owner is who serves the name of a built-in account. The values are stored.
type Owner string

// The owners of a name.
const (
	OwnerAgent   Owner = "agent"
	OwnerBuiltIn Owner = "built-in"
)

// ErrCannotConfirm means that a replica does not report owners, or that no plugin has ever reported.
var ErrCannotConfirm = errors.New("cannot confirm the change in Clouddriver; " +
	"every Clouddriver replica must run with the plugin")

// WaitForOwner waits until every running Clouddriver replica, and at least one, reports that owner serves the name of a
// built-in account. It returns ErrCannotConfirm without waiting. When ctx ends, the error wraps that of ctx, and names
// the replicas that have not confirmed.
func (x *Index) WaitForOwner(ctx context.Context, name string, owner Owner) error {
	wait := ownerWait{name: name, owner: owner}
	var pending []string
	for maxAge := time.Duration(0); ; maxAge = confirmationPollInterval {
		replicas, err := x.replicas.read(ctx, maxAge)
		if err == nil {
			if !canConfirm(replicas) {
				return ErrCannotConfirm
			}
			if pending = wait.observe(replicas); len(pending) == 0 {
				return nil
			}
		} else if ctx.Err() == nil || len(pending) == 0 {
			pending = []string{err.Error()}
		}

		if backoff.Sleep(ctx, confirmationPollInterval) != nil {
			return &unconfirmedError{wait: wait, pending: pending, cause: ctx.Err()}
		}
	}
}

func canConfirm(replicas []replica) bool {
	isOld := func(r replica) bool { return !r.hasOwners() }
	return len(replicas) > 0 && !slices.ContainsFunc(lastRunning(replicas), isOld)
}

// ownerWait is the state of one call of WaitForOwner. Its times are those of the database.
type ownerWait struct {
	name  string
	owner Owner
	// startedAt is when the wait began, or when it last found no running replica.
	startedAt time.Time
}

// observe returns why the replicas do not confirm the owner yet, or nil. There must be at least one replica.
func (w *ownerWait) observe(replicas []replica) []string {
	now := replicas[0].readAt
	isAnyRunning := slices.ContainsFunc(replicas, func(r replica) bool { return r.isRunningAt(now) })
	if w.startedAt.IsZero() || !isAnyRunning {
		w.startedAt = now
	}
	ignoresStopped := now.Sub(w.startedAt) >= renewalGracePeriod

	var pending []string
	for _, r := range replicas {
		if ignoresStopped && !r.isRunningAt(now) {
			continue
		}
		if reason := w.unconfirmedReason(r); reason != "" {
			pending = append(pending, fmt.Sprintf("replica %q %s", r.Host, reason))
		}
	}
	return pending
}

func (w *ownerWait) unconfirmedReason(r replica) string {
	account := r.findKubernetesAccount(w.name)
	switch {
	case !r.reportedAt.After(w.startedAt):
		return fmt.Sprintf("last reported %s ago", r.readAt.Sub(r.reportedAt).Round(time.Second))
	case account == nil:
		return "has no built-in account with this name"
	case account.Owner == "":
		return "has not loaded the account"
	case account.Owner != w.owner:
		return fmt.Sprintf("still uses the %s account", account.Owner)
	}
	return ""
}

type unconfirmedError struct {
	wait    ownerWait
	pending []string
	cause   error
}

func (e *unconfirmedError) Error() string {
	return fmt.Sprintf("Clouddriver has not confirmed that it uses the %s account %q: %s", e.wait.owner, e.wait.name,
		strings.Join(e.pending, ", "))
}

func (e *unconfirmedError) Unwrap() error { return e.cause }
