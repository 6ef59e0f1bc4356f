package health

func checkJob(w *workload) Status {
	if c := w.condition("Failed"); c.Status == "True" {
		return failed("%s", joinDetails("Job failed", c.Reason, c.Message))
	}
	succeeded, completions := w.Status.Succeeded, countOrDefault(w.Spec.Completions)
	complete := w.condition("Complete").Status == "True"
	switch {
	case complete && succeeded >= completions:
		return healthy()
	case complete:
		return progressing("Job is complete, but %d of %d pods succeeded and Spinnaker waits for all of them",
			succeeded, completions)
	case w.Spec.Suspend:
		return progressing("Job is suspended")
	case succeeded < completions:
		return progressing("%d of %d pods have succeeded", succeeded, completions)
	}
	return progressing("Job is not complete yet")
}
