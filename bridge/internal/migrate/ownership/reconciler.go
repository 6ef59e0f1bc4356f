package ownership

import (
	"context"
	"errors"
	"log/slog"
	"maps"
	"sync/atomic"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/core/accounts/dynamic"
	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/internal/wake"
)

const (
	// checkInterval is the minimum time between two reads of the audit log, and refreshInterval is the maximum.
	checkInterval   = 10 * time.Second
	refreshInterval = time.Hour

	reconcileTimeout = 2 * time.Minute
)

// Reconciler returns accounts to their teams. Every bridge runs one.
type Reconciler struct {
	Store           *store.Store
	DynamicAccounts *dynamic.Service
	// NewestTeamToken returns a value that changes when a team creates a token, which is the first step of a
	// replacement. That token can also identify its creator as a team.
	NewestTeamToken func() int64
	// OnChange is called when the results of IsOlderTeamToken have changed.
	OnChange func()
	Log      *slog.Logger

	report atomic.Pointer[Report]
}

// Report returns the last report, or nil if there is none yet.
func (r *Reconciler) Report() *Report { return r.report.Load() }

// IsOlderTeamToken reports whether an identity is known to be a token that a team created with release 0.4.0.
func (r *Reconciler) IsOlderTeamToken(subject string) bool {
	report := r.Report()
	return report != nil && report.isOlderTeamToken(subject)
}

// Run reconciles until ctx is canceled.
func (r *Reconciler) Run(ctx context.Context) error {
	var reconciledAt time.Time
	var reconciledToken int64
	for range wake.NowAndEvery(ctx, checkInterval) {
		newestToken := r.NewestTeamToken()
		if newestToken == reconciledToken && time.Since(reconciledAt) < refreshInterval {
			continue
		}
		if err := r.reconcile(ctx); err == nil {
			reconciledAt = time.Now()
			reconciledToken = newestToken
		} else if ctx.Err() == nil {
			r.Log.Warn("cannot determine which accounts belong to teams; retrying", "error", err)
		}
	}
	return nil
}

func (r *Reconciler) reconcile(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, reconcileTimeout)
	defer cancel()
	report, err := Load(ctx, r.Store)
	if err != nil {
		return err
	}

	var failures []error
	for name, revision := range report.transfers {
		err := r.DynamicAccounts.TransferToTeam(ctx, name, revision)
		report.isProtected[name] = err != nil
		if !errors.Is(err, dynamic.ErrDeniedForTeam) {
			failures = append(failures, err)
		}
	}

	var previousSubjects map[string]bool
	if previous := r.report.Swap(report); previous != nil {
		previousSubjects = previous.subjects
	}
	if !maps.Equal(previousSubjects, report.subjects) {
		r.OnChange()
	}
	return errors.Join(failures...)
}
