// Package orca runs pipelines through Orca's REST API for the benchmarks.
package orca

import (
	"context"
	"crypto/rand"
	"fmt"
	"net/http"
	"path"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/fairlead/fairlead/internal/backoff"
	"github.com/fairlead/fairlead/testenv"
)

const (
	// Application is the application of all pipelines.
	Application = "shop"
	// executionTimeout limits the wait for a set of executions.
	executionTimeout = 10 * time.Minute
)

// These are final statuses of an execution.
const (
	Succeeded = "SUCCEEDED"
	Terminal  = "TERMINAL"
)

// object is a JSON object: a manifest, a stage, or a part of one.
type object = map[string]any

// Client calls Orca's REST API.
type Client struct {
	REST testenv.REST
	// IsGate reports whether REST calls Gate instead of Orca.
	IsGate bool
}

// Span holds Orca's start and end times, in Unix milliseconds.
type Span struct{ StartTime, EndTime int64 }

// Duration returns the length of the span.
func (s Span) Duration() time.Duration {
	return time.Duration(s.EndTime-s.StartTime) * time.Millisecond
}

// Execution is a finished run of a pipeline. It has at least one stage.
type Execution struct {
	Span

	ID, Status string
	Stages     []Stage
}

// Stage is a finished stage.
type Stage struct {
	Span

	Tasks []struct {
		Span

		Name string
	}
	Context struct {
		Exception struct {
			Details struct {
				Error  string
				Errors []string
			}
		}
		Tasks []struct {
			Exception struct{ Message string }
		} `json:"kato.tasks"`
	}
}

// ErrorText returns the errors that Deck shows for the stages.
func (e *Execution) ErrorText() string {
	var texts []string
	for _, stage := range e.Stages {
		details := stage.Context.Exception.Details
		texts = append(append(texts, details.Error), details.Errors...)
		for _, task := range stage.Context.Tasks {
			texts = append(texts, task.Exception.Message)
		}
	}
	return strings.Join(slices.Compact(slices.DeleteFunc(texts, func(text string) bool { return text == "" })), "; ")
}

// Start starts a pipeline whose stages run in order, and returns the ID of its execution. It links the stages in place.
func (o *Client) Start(ctx context.Context, stages ...object) (string, error) {
	previous := []string{}
	for i, stage := range stages {
		stage["refId"], stage["requisiteStageRefIds"] = strconv.Itoa(i), previous
		previous = []string{strconv.Itoa(i)}
	}
	ctx, cancel := context.WithTimeout(ctx, executionTimeout)
	defer cancel()
	route := "/orchestrate"
	if o.IsGate {
		route = "/pipelines/start"
	}
	var response struct{ Ref string }
	err := o.REST.Do(ctx, http.MethodPost, route, object{
		"application": Application, "name": "bench", "id": rand.Text(), "limitConcurrent": false, "stages": stages,
		"trigger": object{"type": "manual", "user": "bench@example.test"},
	}, &response)
	return path.Base(response.Ref), err
}

// Wait returns the executions after all have finished. It polls one execution at a time, and rarely enough to add
// almost no load to Orca even if the execution is large.
func (o *Client) Wait(ctx context.Context, ids ...string) ([]Execution, error) {
	const pollInterval = 500 * time.Millisecond
	ctx, cancel := context.WithTimeout(ctx, executionTimeout)
	defer cancel()
	var finished []Execution
	for len(finished) < len(ids) {
		id, start := ids[len(finished)], time.Now()
		var e Execution
		if err := o.REST.Get(ctx, "/pipelines/"+id, &e); err != nil {
			return nil, err
		}
		if e.EndTime > 0 && len(e.Stages) > 0 {
			finished = append(finished, e)
		} else if err := backoff.Sleep(ctx, min(max(pollInterval, 20*time.Since(start)), 5*time.Second)); err != nil {
			return nil, fmt.Errorf("execution %s is still %s: %w", id, e.Status, err)
		}
	}
	return finished, nil
}

// DeployStage returns a Deploy (Manifest) stage.
func DeployStage(account string, manifests ...object) object {
	return object{
		"type": "deployManifest", "name": "Deploy", "account": account, "cloudProvider": "kubernetes", "source": "text",
		"manifests": manifests, "moniker": object{"app": Application},
	}
}

// Deployment returns a Deployment of two pods with a readiness probe.
func Deployment(name, imageTag string) object {
	labels := object{"app": name}
	container := object{"name": "main", "image": "registry.example.com/web:" + imageTag,
		"readinessProbe": object{"tcpSocket": object{"port": 8080}, "periodSeconds": 1}}
	return object{
		"apiVersion": "apps/v1", "kind": "Deployment", "metadata": object{"namespace": "default", "name": name},
		"spec": object{"replicas": 2, "revisionHistoryLimit": 2, "selector": object{"matchLabels": labels},
			"template": object{"metadata": object{"labels": labels}, "spec": object{"containers": []any{container}}}},
	}
}
