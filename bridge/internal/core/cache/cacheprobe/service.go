package cacheprobe

import (
	"strings"

	"github.com/fairlead/fairlead/internal/truncate"
	clouddriverv1 "github.com/fairlead/fairlead/proto/gen/fairlead/clouddriver/v1"
)

// ServiceState is what the probe of a Clouddriver's task repository or web server has shown.
type ServiceState int

// The states.
const (
	// ServiceUnknown means that there is no current result.
	ServiceUnknown ServiceState = iota
	// ServiceWorking means that the last attempt has succeeded.
	ServiceWorking
	// ServiceUnused means that this Clouddriver does not need the service.
	ServiceUnused
	// ServiceRejecting means that the service responds, but rejects the plugin. That is neither success nor failure.
	ServiceRejecting
	// ServiceFailing means that the attempts fail or hang.
	ServiceFailing
)

// ServiceResult is the state of one service of one Clouddriver. The zero value means that nothing is known.
type ServiceResult struct {
	State ServiceState
	// Error is the last error of an attempt. It is empty if all attempts hang.
	Error string
}

// WithoutSuccess returns the result for a Clouddriver that has no current attempts. A failure stays.
func (r ServiceResult) WithoutSuccess() ServiceResult {
	if r.State == ServiceFailing {
		return r
	}
	return ServiceResult{}
}

// Evaluate returns the result after a new report, with the same limits as for the cache. The report can be nil.
func (r ServiceResult) Evaluate(report *clouddriverv1.ProbeReport) ServiceResult {
	if report.GetUnansweredAttempts() >= minFailedLookups {
		return ServiceResult{State: ServiceFailing, Error: limitError(report.GetError())}
	}
	if report.GetUnansweredAttempts() > maxRunningLookups {
		return r.WithoutSuccess()
	}

	switch report.GetAnswer() {
	case clouddriverv1.ProbeAnswer_PROBE_ANSWER_SUCCEEDED:
		return ServiceResult{State: ServiceWorking}
	case clouddriverv1.ProbeAnswer_PROBE_ANSWER_UNUSED:
		return ServiceResult{State: ServiceUnused}
	case clouddriverv1.ProbeAnswer_PROBE_ANSWER_REJECTED:
		return ServiceResult{State: ServiceRejecting}
	default:
		return r.WithoutSuccess()
	}
}

// limitError returns an error from a plugin as one short line.
func limitError(text string) string {
	return truncate.Bytes(strings.Join(strings.Fields(text), " "), maxDetailBytes)
}
