package pipelines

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
	application = "shop"
	// executionTimeout limits the wait for a set of executions.
	executionTimeout = 10 * time.Minute
)

// These are final statuses of an execution.
const (
	succeeded = "SUCCEEDED"
	terminal  = "TERMINAL"
)

// object is a JSON object: a manifest, a stage, or a part of one.
type object = map[string]any

// orcaClient calls Orca's REST API.
type orcaClient struct{ rest testenv.REST }

// span holds Orca's start and end times, in Unix milliseconds.
type span struct{ StartTime, EndTime int64 }

func (s span) duration() time.Duration {
	return time.Duration(s.EndTime-s.StartTime) * time.Millisecond
}

// execution is a finished run of a pipeline. It has at least one stage.
type execution struct {
	span

	ID, Status string
	Stages     []stageExecution
}

type stageExecution struct {
	span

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
	return strings.Join(slices.Compact(slices.DeleteFunc(texts, func(text string) bool { return text == "" })), "; ")
}

// start starts a pipeline whose stages run in order, and returns the ID of its execution. It links the stages in place.
func (o *orcaClient) start(ctx context.Context, stages ...object) (string, error) {
	previous := []string{}
	for i, stage := range stages {
		stage["refId"], stage["requisiteStageRefIds"] = strconv.Itoa(i), previous
		previous = []string{strconv.Itoa(i)}
	}
	ctx, cancel := context.WithTimeout(ctx, setupTimeout)
	defer cancel()
	var response struct{ Ref string }
	err := o.rest.Do(ctx, http.MethodPost, "/orchestrate", object{
		"application": application, "name": "bench", "id": rand.Text(), "limitConcurrent": false, "stages": stages,
		"trigger": object{"type": "manual", "user": "bench@example.test"},
	}, &response)
	return path.Base(response.Ref), err
}

// wait returns the executions after all have finished. It polls one execution at a time and only twice a second, so
// that it adds almost no load to Orca.
func (o *orcaClient) wait(ctx context.Context, ids ...string) ([]execution, error) {
	const pollInterval = 500 * time.Millisecond
	ctx, cancel := context.WithTimeout(ctx, executionTimeout)
	defer cancel()
	var finished []execution
	for len(finished) < len(ids) {
		id := ids[len(finished)]
		var e execution
		if err := o.rest.Get(ctx, "/pipelines/"+id, &e); err != nil {
			return nil, err
		}
		if e.EndTime > 0 && len(e.Stages) > 0 {
			finished = append(finished, e)
		} else if err := backoff.Sleep(ctx, pollInterval); err != nil {
			return nil, fmt.Errorf("execution %s is still %s: %w", id, e.Status, err)
		}
	}
	return finished, nil
}

// deployStage returns a Deploy (Manifest) stage.
func deployStage(account string, manifest object) object {
	return object{
		"type": "deployManifest", "name": "Deploy", "account": account, "cloudProvider": "kubernetes", "source": "text",
		"manifests": []object{manifest}, "moniker": object{"app": application},
	}
}

// deployment returns a Deployment with two replicas.
func deployment(namespace, name string, annotations, podSpec object) object {
	labels := object{"app": name}
	return object{
		"apiVersion": "apps/v1", "kind": "Deployment",
		"metadata": object{"namespace": namespace, "name": name, "annotations": annotations},
		"spec": object{
			"replicas": 2, "selector": object{"matchLabels": labels},
			"template": object{"metadata": object{"labels": labels}, "spec": podSpec},
		},
	}
}

func readinessProbe() object { return object{"tcpSocket": object{"port": 8080}, "periodSeconds": 1} }
