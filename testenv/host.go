package testenv

import (
	"context"
	"net/http"
)

// Job is a command line that Clouddriver's Kubernetes provider passes to its JobExecutor. The first word is the
// account's kubectlExecutable.
type Job struct {
	Command []string `json:"command"`
	Stdin   string   `json:"stdin,omitempty"`
}

// JobResult is the result that the JobExecutor returns to the provider.
type JobResult struct {
	Result string `json:"result"` // SUCCESS or FAILURE
	Output any    `json:"output"`
	Error  string `json:"error"`
	Killed bool   `json:"killed"`
}

// RunJob runs a command on a PluginHost.
func (r *REST) RunJob(ctx context.Context, job Job) (result JobResult, err error) {
	return result, r.Do(ctx, http.MethodPost, "/jobs", job, &result)
}
