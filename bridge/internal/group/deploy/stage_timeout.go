package deploy

import (
	"fmt"
	"strconv"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/base/groupspec"
)

// withStageTimeout returns the group's settings for a stage that may set stableManifestTimeoutMinutes. Orca applies
// that limit only after Clouddriver's task, but a rollout waits for health within the task. Without health checks, Orca
// still does the waiting.
func withStageTimeout(spec *groupspec.Spec, minutes string) (*groupspec.Spec, error) {
	if minutes == "" || spec.ReadinessTimeout == 0 {
		return spec, nil
	}
	count, err := strconv.ParseUint(minutes, 10, 24) // A larger number could overflow a Duration.
	if err != nil || count == 0 {
		return nil, fmt.Errorf("stableManifestTimeoutMinutes: %.32q is invalid; use a positive whole number, such as 30",
			minutes)
	}

	adjusted := *spec
	adjusted.ReadinessTimeout = time.Duration(count) * time.Minute
	adjusted.LastWaveReadinessTimeout = 0
	return &adjusted, nil
}
