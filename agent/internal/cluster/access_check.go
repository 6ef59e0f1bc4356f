package cluster

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"
	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/fairlead/fairlead/internal/accessreport"
	"github.com/fairlead/fairlead/internal/backoff"
	"github.com/fairlead/fairlead/internal/reasoncode"
	"github.com/fairlead/fairlead/internal/truncate"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// This file checks periodically that the API server responds, that the account's namespaces exist, and which
// permissions the account has. Open watches prove none of that. The bridge decides which permissions are lost.

// accessChecker holds the state of runAccessChecks.
type accessChecker struct {
	cluster  *Cluster
	client   *accessClient
	reviewer *accessReviewer
	// report is the last published report, or nil.
	report *linkv1.AccessReport
	// failingSince is when the first of the consecutive failed checks started.
	failingSince time.Time
}

// runAccessChecks checks the account's access until ctx is canceled.
func (c *Cluster) runAccessChecks(ctx context.Context) error {
	if c.timing.accessCheckInterval == 0 {
		return nil
	}
	client, err := c.newAccessClient(ctx)
	if err != nil {
		return err
	}

	checker := &accessChecker{cluster: c, client: client}
	timer := time.NewTimer(c.timing.accessCheckInterval)
	defer timer.Stop()
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-timer.C:
		case <-c.accessCheckRequests:
		}

		timer.Reset(c.timing.accessCheckInterval)
		if shouldRetry := checker.checkAndPublish(ctx); shouldRetry {
			timer.Reset(0)
		}
		isWaitingForDiscovery := checker.reviewer == nil && checker.failingSince.IsZero()
		if !isWaitingForDiscovery { // The first permissions are the baseline, so their review is not delayed.
			_ = backoff.Sleep(ctx, c.timing.accessRetryDelay) // The select handles a cancellation.
		}
	}
}

func (a *accessChecker) checkAndPublish(ctx context.Context) (shouldRetry bool) {
	startedAt := time.Now()
	report, err := a.check(ctx)
	if ctx.Err() != nil {
		return false
	}
	if err != nil && !isReportedElsewhere(err) {
		a.recordFailure(err, startedAt)
		return true
	}

	a.failingSince = time.Time{}
	if apierrors.IsUnauthorized(err) {
		a.cluster.connection.transports.requestAuthCheck()
	}
	if err == nil {
		a.publish(report)
	}
	return false
}

// isReportedElsewhere reports whether the cause of a failed check becomes the account's problem if it lasts.
func isReportedElsewhere(err error) bool {
	return apierrors.IsUnauthorized(err) || errors.Is(err, errOtherCluster) || errors.Is(err, errNamespacesPending)
}

func (a *accessChecker) check(ctx context.Context) (*linkv1.AccessReport, error) {
	report, err := a.client.checkNamespaces(ctx, a.cluster.account.Namespaces)
	if err != nil {
		return nil, err
	}
	needed := a.cluster.neededPermissions.Load()
	if needed == nil { // Discovery has not finished.
		return report, nil
	}
	if a.reviewer == nil || !slices.Equal(a.reviewer.permissions, *needed) {
		a.reviewer = &accessReviewer{cluster: a.cluster, client: a.client, permissions: *needed}
	}

	// Permissions without scopes tell the bridge that reviews are unavailable.
	for _, p := range *needed {
		report.Permissions = append(report.Permissions, p.String())
	}
	results, err := a.reviewAndConfirm(ctx)
	if errors.Is(err, errReviewsUnavailable) {
		if a.report == nil || len(a.report.GetScopes()) > 0 {
			a.cluster.log.Warn("cannot check the account's permissions", "error", err)
		}
		return report, nil
	}
	if err != nil {
		return nil, err
	}

	a.reviewer.published = results
	a.reviewer.checkCount++
	report.Scopes = results.Scopes()
	return report, nil
}

// reviewAndConfirm reviews a namespace with a new denial twice. Access is denied briefly while a binding is replaced,
// and while a starting API server loads its roles.
func (a *accessChecker) reviewAndConfirm(ctx context.Context) (accessreport.Results, error) {
	results, err := a.reviewer.review(ctx, nil)
	if err != nil {
		return nil, err
	}
	var changed []string
	for _, namespace := range slices.Sorted(maps.Keys(results)) {
		if hasNewDenial(a.reviewer.published[namespace], results[namespace]) {
			changed = append(changed, namespace)
		}
	}
	if len(changed) == 0 {
		return results, nil
	}
	if err := backoff.Sleep(ctx, a.cluster.timing.accessRetryDelay); err != nil {
		return nil, err
	}

	// Many namespaces change together through a shared role. If a sample confirms that, the others need no review.
	sample := changed[:min(len(changed), maxConfirmedNamespaces)]
	confirmed, err := a.reviewer.review(ctx, withoutNamespaces(results, sample))
	if err != nil || len(sample) == len(changed) || maps.Equal(confirmed, results) {
		return confirmed, err
	}
	return a.reviewer.review(ctx, withoutNamespaces(confirmed, changed))
}

// maxConfirmedNamespaces is the size of the sample in reviewAndConfirm.
const maxConfirmedNamespaces = 10

func withoutNamespaces(results accessreport.Results, namespaces []string) accessreport.Results {
	remaining := maps.Clone(results)
	for _, namespace := range namespaces {
		delete(remaining, namespace)
	}
	return remaining
}

func hasNewDenial(before, after string) bool {
	for i := range len(before) {
		if before[i] == accessreport.Allowed && after[i] == accessreport.Denied {
			return true
		}
	}
	return false
}

// recordFailure publishes a failure once it has lasted for accessFailureDelay.
func (a *accessChecker) recordFailure(err error, startedAt time.Time) {
	a.cluster.log.Debug("access check failed", "error", err)
	if a.failingSince.IsZero() {
		a.failingSince = startedAt
		return
	}
	isPublished := a.report.GetFailure() != "" // Messages vary, and each change would be written to the database.
	if isPublished || time.Since(a.failingSince) < a.cluster.timing.accessFailureDelay {
		return
	}

	code := classifyConnectionError(err)
	if cause := classifyFailure(err); cause == causeThrottled {
		code = reasoncode.Throttled
	}
	detail := truncate.Message(strings.ToValidUTF8(err.Error(), "\uFFFD"), maxFailureDetailLength)
	a.publish(&linkv1.AccessReport{FailureCode: string(code),
		Failure: fmt.Sprintf("requests to API server %s fail: %s", a.cluster.connection.server, detail)})
}

func (a *accessChecker) publish(report *linkv1.AccessReport) {
	if proto.Equal(a.report, report) {
		return
	}
	if a.report != nil && report.GetFailure() == "" {
		a.cluster.retrySignals.notifyAll() // A forbidden watch may be allowed now.
	}
	a.report = report
	info := a.cluster.infoCollector
	info.update(func() { info.access = report })
}
