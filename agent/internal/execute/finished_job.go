package execute

import (
	"context"
	"regexp"
	"slices"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/cli-runtime/pkg/resource"

	"github.com/fairlead/fairlead/internal/backoff"
)

// With ttlSecondsAfterFinished: 0, the result of a Job exists for milliseconds, which no read can rely on. The API
// server keeps its recent events, though, and the event of a deletion has the object's last state.

const (
	// replayTimeout limits the search for a deletion that has already happened.
	replayTimeout    = 10 * time.Second
	replayRetryDelay = 200 * time.Millisecond
	maxReplayRetries = 3
)

// oldestVersionPattern finds the start of the API server's history in its error for an earlier version.
var oldestVersionPattern = regexp.MustCompile(`too old resource version: \d+ \((\d+)\)`)

// findFinishedJob returns the last state of a Job that was deleted after the given version. It returns notFound if the
// Job had not finished, or if its last state is no longer known.
func (r *execution) findFinishedJob(info *resource.Info, version string, notFound error) (runtime.Object, error) {
	ctx, cancel := context.WithTimeout(r.ctx, replayTimeout)
	defer cancel()
	for failures := 0; ; failures++ {
		event, err := r.nextEvent(ctx, info, version, func(*unstructured.Unstructured) bool { return false })
		if job, ok := event.Object.(*unstructured.Unstructured); ok && hasFinished(job) {
			job.SetDeletionTimestamp(nil) // A workload that is being deleted would be neither healthy nor failed.
			return job, nil
		}
		if err == nil || apierrors.IsForbidden(err) {
			return nil, notFound
		}
		oldest := oldestVersionPattern.FindStringSubmatch(err.Error())
		switch {
		case oldest != nil && oldest[1] != version: // The Job has run for long, but its deletion is recent.
			version = oldest[1]
		case apierrors.IsResourceExpired(err), ctx.Err() != nil:
			return nil, notFound
		case failures >= maxReplayRetries || backoff.Sleep(ctx, replayRetryDelay) != nil:
			return nil, err // The result may still be there, so the caller must read again.
		}
	}
}

func hasFinished(job *unstructured.Unstructured) bool {
	conditions, _, _ := unstructured.NestedSlice(job.Object, "status", "conditions") // An invalid status has none.
	return slices.ContainsFunc(conditions, func(item any) bool {
		c, _ := item.(map[string]any)
		return c["status"] == "True" && (c["type"] == "Complete" || c["type"] == "Failed")
	})
}
