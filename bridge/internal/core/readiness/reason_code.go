package readiness

import (
	"cmp"

	"github.com/fairlead/fairlead/internal/health"
	"github.com/fairlead/fairlead/internal/reasoncode"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

var codeByCause = map[linkv1.Cause_Type]reasoncode.Code{
	linkv1.Cause_TYPE_IMAGE_PULL:      reasoncode.ImagePullFailed,
	linkv1.Cause_TYPE_CRASH_LOOP:      reasoncode.CrashLoop,
	linkv1.Cause_TYPE_OUT_OF_MEMORY:   reasoncode.OutOfMemory,
	linkv1.Cause_TYPE_MISSING_CONFIG:  reasoncode.MissingConfig,
	linkv1.Cause_TYPE_UNSCHEDULABLE:   reasoncode.Unschedulable,
	linkv1.Cause_TYPE_PROBE_FAILURE:   reasoncode.ProbeFailed,
	linkv1.Cause_TYPE_CREATION_DENIED: reasoncode.CreationDenied,
	linkv1.Cause_TYPE_UNBOUND_CLAIM:   reasoncode.UnboundClaim,
	linkv1.Cause_TYPE_CONTAINER_ERROR: reasoncode.ContainerError,
	linkv1.Cause_TYPE_EVICTED:         reasoncode.Evicted,
}

// ReasonCode returns the code for a resource that is not healthy.
func (a Assessment) ReasonCode() reasoncode.Code {
	if a.State == health.Failed {
		return cmp.Or(codeByCause[a.causeType], reasoncode.Unhealthy)
	}
	return cmp.Or(codeByCause[a.causeType], reasoncode.NotReady)
}
