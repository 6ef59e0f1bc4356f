package pipelines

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
	succeeded = "SUCCEEDED"
	terminal  = "TERMINAL"
	canceled  = "CANCELED"
)

// executionPollInterval is longer than that of testenv.Wait, because many cases poll Orca at the same time.
const executionPollInterval = 500 * time.Millisecond

// orcaClient calls Orca's REST API.
type orcaClient struct{ rest testenv.REST }

// execution is one run of a pipeline.
type execution struct {
	ID     string
	Status string
	Stages []stageExecution
}

type stageExecution struct {
	RefID, Type, Status string
	Outputs             object
	Context             struct {
		Exception struct {
			Details struct {
				Error  string
				Errors []string
			}
		}
		LastTask struct{ ID string } `json:"kato.last.task.id"`
		Tasks    []struct {
			Exception struct{ Message string }
			History   []struct{ Status string }
		} `json:"kato.tasks"`
		// Jobs lists the names of the Jobs that the stage created, by namespace.
		Jobs map[string][]string `json:"deploy.jobs"`
	}
}

// start starts a pipeline whose stages run in order, and returns the ID of its execution.
func (o *orcaClient) start(ctx context.Context, name string, stages []object) (string, error) {
	var linked []object
	for i, stage := range stages {
		stage = maps.Clone(stage)
		stage["name"], stage["refId"], stage["requisiteStageRefIds"] = stage["type"], strconv.Itoa(i), []string{}
		if i > 0 {
			stage["requisiteStageRefIds"] = []string{strconv.Itoa(i - 1)}
		}
		linked = append(linked, stage)
	}
	var response struct{ Ref string }
	err := o.rest.Do(ctx, http.MethodPost, "/orchestrate", object{
		"application": application, "name": name, "id": rand.Text(), "limitConcurrent": false, "stages": linked,
		"trigger": object{"type": "manual", "user": "tester@example.test"},
	}, &response)
	return path.Base(response.Ref), err
}

func (o *orcaClient) cancel(ctx context.Context, id string) error {
	return o.rest.Do(ctx, http.MethodPut, "/pipelines/"+id+"/cancel", nil, nil)
}

func (o *orcaClient) get(ctx context.Context, id string) (*execution, error) {
	e := &execution{}
	return e, o.rest.Get(ctx, "/pipelines/"+id, e)
}

// wait polls an execution until done reports true. It retries failed requests, because Orca may be restarting.
func (o *orcaClient) wait(ctx context.Context, id string, done func(*execution) bool) (*execution, error) {
	last := "no response"
	for {
		e, err := o.get(ctx, id)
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

func (e *execution) finished() bool {
	return slices.Contains([]string{succeeded, terminal, canceled, "STOPPED"}, e.Status)
}

// stage returns the stage at an index of the pipeline. Stages that Orca added do not count.
func (e *execution) stage(index int) stageExecution {
	for _, stage := range e.Stages {
		if stage.RefID == strconv.Itoa(index) {
			return stage
		}
	}
	return stageExecution{}
}

// errorText returns the errors that Deck shows for the stages.
func (e *execution) errorText() string {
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

func (e *execution) String() string {
	var stages []string
	for _, stage := range e.Stages {
		stages = append(stages, stage.Type+" "+stage.Status)
	}
	return strings.TrimSpace(fmt.Sprintf("%s (%s)\n%s", e.Status, strings.Join(stages, ", "), e.errorText()))
}
