package health

import "k8s.io/utils/ptr"

func checkJob(w *workload) Status {
	if c := w.condition("Failed"); c.Status == "True" {
		return failedStatus("%s", joinDetails("Job failed", c.Reason, c.Message))
	}
	succeeded, completions := w.Status.Succeeded, ptr.Deref(w.Spec.Completions, 1)
	complete := w.condition("Complete").Status == "True"
	switch {
	case complete && succeeded >= completions:
		return healthyStatus()
	case complete:
		return progressingStatus("Job is complete, but %d of %d pods succeeded and Spinnaker waits for all of them",
			succeeded, completions)
	case w.Spec.Suspend:
		return progressingStatus("Job is suspended")
	case succeeded < completions:
		return progressingStatus("%d of %d pods have succeeded", succeeded, completions)
	}
	return progressingStatus("Job is not complete yet")
}
