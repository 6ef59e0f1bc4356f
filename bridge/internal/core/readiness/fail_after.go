package readiness

import (
	"cmp"
	"fmt"
	"time"

	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// failAfterLimit is how long a cause may last before a workload fails.
type failAfterLimit struct {
	// duration is zero if there is no limit.
	duration time.Duration
	// origin names the annotation or setting that defines the limit.
	origin string
	// coversWaiting is true if the limit also applies to a workload that is only waiting. A setting never does, because
	// only the workload's author knows how long such a wait may take.
	coversWaiting bool
}

// failAfter returns the limit for an object with the given FailAfterAnnotation.
func (p Policy) failAfter(annotation any) failAfterLimit {
	if duration, err := parseFailAfter(annotation); err == nil {
		return failAfterLimit{duration: duration, origin: "annotation " + FailAfterAnnotation, coversWaiting: true}
	}
	setting := cmp.Or(p.FailAfterSettingName, "health.failAfter")
	return failAfterLimit{duration: p.FailAfter, origin: "bridge setting " + setting}
}

// CheckFailAfter reports whether a cause of the given age fails a workload. annotation is the value of the workload's
// FailAfterAnnotation, or "". suffix is the text to append to the reason.
func (p Policy) CheckFailAfter(annotation string, age time.Duration, isWaiting bool) (suffix string, expired bool) {
	limit := p.failAfter(annotation)
	if !limit.covers(isWaiting) || age < limit.duration {
		return "", false
	}
	return limit.describeExpiry(), true
}

// covers reports whether the limit applies to a cause that is not transient.
func (l failAfterLimit) covers(isWaiting bool) bool {
	if l.duration <= 0 {
		return false
	}
	return l.coversWaiting || !isWaiting
}

// oldestCause returns the oldest cause to which the limit applies, or nil if there is none.
func (l failAfterLimit) oldestCause(causes []*linkv1.Cause) *linkv1.Cause {
	var oldest *linkv1.Cause
	for _, cause := range causes {
		if cause.GetTransient() || !l.covers(cause.GetWaiting()) {
			continue
		}
		if oldest == nil || cause.GetAgeMs() > oldest.GetAgeMs() {
			oldest = cause
		}
	}
	return oldest
}

func (l failAfterLimit) describeExpiry() string {
	return fmt.Sprintf("; not resolved within %s (%s)", formatDuration(l.duration), l.origin)
}
