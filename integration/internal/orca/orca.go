// Package orca runs pipelines through the REST API of a real Orca, for the integration suites and the demo.
//
// Suites run pipelines as testenv.DeveloperUser, because an administrator passes every permission check.
package orca

import (
	"context"
	"crypto/rand"
	"fmt"
	"maps"
	"net/http"
	"path"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/fairlead/fairlead/testenv"
)

// Final statuses of an execution.
const (
	Succeeded = "SUCCEEDED"
	Terminal  = "TERMINAL"
	Canceled  = "CANCELED"
)

// executionPollInterval is longer than that of testenv.Wait, because many cases poll Orca at the same time.
const executionPollInterval = 500 * time.Millisecond

// Client calls Orca's REST API.
type Client struct{ REST testenv.REST }

// Execution is one run of a pipeline.
type Execution struct {
	ID     string
	Status string
	Stages []Stage
}

// Stage is one stage of an execution.
type Stage struct {
	ID, RefID, Type, Status string
	// StartTime and EndTime are in milliseconds since 1970.
	StartTime, EndTime int64
	Outputs            map[string]any
	Context            struct {
		Exception struct {
			Details struct {
				Error  string
				Errors []string
			}
		}
		LastTask struct{ ID string } `json:"kato.last.task.id"`
		Tasks    []struct {
			ID        string
			Exception struct{ Message string }
			History   []struct{ Status string }
		} `json:"kato.tasks"`
		// Jobs lists the names of the Jobs that the stage created, by namespace.
		Jobs map[string][]string `json:"deploy.jobs"`
		// JobStatus has the fields from which Deck builds the link to a Job's log.
		JobStatus struct {
			Location string
			Pods     []struct{ Name string }
		}
	}
}

// Duration returns how long a finished stage took.
func (s Stage) Duration() time.Duration {
	return time.Duration(s.EndTime-s.StartTime) * time.Millisecond
}

// DeployStage returns a Deploy (Manifest) stage.
func DeployStage(account, application string, manifests ...map[string]any) map[string]any {
	return map[string]any{
		"type": "deployManifest", "cloudProvider": "kubernetes", "account": account, "source": "text",
		"moniker": map[string]any{"app": application}, "manifests": manifests,
	}
}

// Run runs a pipeline whose stages run in order, and returns its finished execution, even if that has failed.
func (o *Client) Run(ctx context.Context, application string, stages ...map[string]any) (*Execution, error) {
	id, err := o.Start(ctx, application, "deploy", stages...)
	if err != nil {
		return nil, err
	}
	return o.Wait(ctx, id, (*Execution).Finished)
}

// RunToSuccess is like Run, but returns an error unless the pipeline succeeds.
func (o *Client) RunToSuccess(ctx context.Context, application string, stages ...map[string]any) (*Execution, error) {
	execution, err := o.Run(ctx, application, stages...)
	if err != nil {
		return nil, err
	}
	if execution.Status != Succeeded {
		return nil, fmt.Errorf("the pipeline of %s is %s", application, execution)
	}
	return execution, nil
}

// Start starts a pipeline whose stages run in order, and returns the ID of its execution.
func (o *Client) Start(ctx context.Context, application, name string, stages ...map[string]any) (string, error) {
	var linked []map[string]any
	for i, stage := range stages {
		stage = maps.Clone(stage)
		stage["name"], stage["refId"], stage["requisiteStageRefIds"] = stage["type"], strconv.Itoa(i), []string{}
		if i > 0 {
			stage["requisiteStageRefIds"] = []string{strconv.Itoa(i - 1)}
		}
		linked = append(linked, stage)
	}
	var response struct{ Ref string }
	err := o.REST.Do(ctx, http.MethodPost, "/orchestrate", map[string]any{
		"application": application, "name": name, "id": rand.Text(), "limitConcurrent": false, "stages": linked,
		"trigger": map[string]any{"type": "manual", "user": "tester@example.test"},
	}, &response)
	return path.Base(response.Ref), err
}

// Cancel cancels an execution.
func (o *Client) Cancel(ctx context.Context, id string) error {
	return o.REST.Do(ctx, http.MethodPut, "/pipelines/"+id+"/cancel", nil, nil)
}

// Get returns an execution.
func (o *Client) Get(ctx context.Context, id string) (*Execution, error) {
	e := &Execution{}
	return e, o.REST.Get(ctx, "/pipelines/"+id, e)
}

// Wait polls an execution until done reports true. It retries failed requests, because Orca may be restarting.
func (o *Client) Wait(ctx context.Context, id string, done func(*Execution) bool) (*Execution, error) {
	last := "no response"
	for {
		e, err := o.Get(ctx, id)
		switch {
		case err == nil && done(e):
			return e, nil
		case err == nil:
			last = e.String()
		case ctx.Err() == nil:
			last = err.Error()
		}
		select {
		case <-ctx.Done():
			return nil, fmt.Errorf("waiting for execution %s: %w; last state: %s", id, context.Cause(ctx), last)
		case <-time.After(executionPollInterval):
		}
	}
}

// Finished reports whether the execution has a final status.
func (e *Execution) Finished() bool {
	return slices.Contains([]string{Succeeded, Terminal, Canceled, "STOPPED"}, e.Status)
}

// Stage returns the stage at an index of the pipeline. Stages that Orca added do not count.
func (e *Execution) Stage(index int) Stage {
	for _, stage := range e.Stages {
		if stage.RefID == strconv.Itoa(index) {
			return stage
		}
	}
	return Stage{}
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
	return strings.Join(slices.Compact(slices.DeleteFunc(texts, func(text string) bool { return text == "" })), "\n")
}

// TaskLog returns the task log of the first stage.
func (e *Execution) TaskLog() string {
	var lines []string
	for _, task := range e.Stage(0).Context.Tasks {
		for _, entry := range task.History {
			lines = append(lines, entry.Status)
		}
	}
	return strings.Join(lines, "\n")
}

func (e *Execution) String() string {
	var stages []string
	for _, stage := range e.Stages {
		stages = append(stages, stage.Type+" "+stage.Status)
	}
	return strings.TrimSpace(fmt.Sprintf("%s (%s)\n%s", e.Status, strings.Join(stages, ", "), e.ErrorText()))
}
