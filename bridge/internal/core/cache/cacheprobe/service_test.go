package cacheprobe

import (
	"testing"

	clouddriverv1 "github.com/fairlead/fairlead/proto/gen/fairlead/clouddriver/v1"
)

func TestServiceResult_FailsUntilAnAttemptIsAnswered(t *testing.T) {
	succeeded := func(unanswered int64) *clouddriverv1.ProbeReport {
		return &clouddriverv1.ProbeReport{Answer: clouddriverv1.ProbeAnswer_PROBE_ANSWER_SUCCEEDED,
			UnansweredAttempts: unanswered}
	}
	var result ServiceResult
	for _, step := range []struct {
		name   string
		report *clouddriverv1.ProbeReport
		want   ServiceState
	}{
		{"older plugin", nil, ServiceUnknown},
		{"first attempt", &clouddriverv1.ProbeReport{UnansweredAttempts: 1}, ServiceUnknown},
		{"running attempt", succeeded(1), ServiceWorking},
		{"busy", succeeded(3), ServiceUnknown},
		{"broken", succeeded(4), ServiceFailing},
		{"late answer", succeeded(2), ServiceFailing},
		{"restart", &clouddriverv1.ProbeReport{}, ServiceFailing},
		{"first attempt after the restart", &clouddriverv1.ProbeReport{UnansweredAttempts: 1}, ServiceFailing},
		{"repaired", succeeded(0), ServiceWorking},
		{"shutdown", &clouddriverv1.ProbeReport{}, ServiceUnknown},
		{"read-only", &clouddriverv1.ProbeReport{Answer: clouddriverv1.ProbeAnswer_PROBE_ANSWER_UNUSED}, ServiceUnused},
		{"stuck", &clouddriverv1.ProbeReport{UnansweredAttempts: 4}, ServiceFailing},
		{"TLS", &clouddriverv1.ProbeReport{Answer: clouddriverv1.ProbeAnswer_PROBE_ANSWER_REJECTED}, ServiceRejecting},
	} {
		result = result.Evaluate(step.report)
		if result.State != step.want {
			t.Errorf("%s: got the state %d, want %d", step.name, result.State, step.want)
		}
	}
}
