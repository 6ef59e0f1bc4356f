package deck

import (
	"context"
	"crypto/rand"
	"fmt"
	"net/http"
	"net/url"
	"slices"

	"github.com/fairlead/fairlead/integration/internal/orca"
	"github.com/fairlead/fairlead/internal/testing/must"
	"github.com/fairlead/fairlead/testenv"
)

// Selectors of Deck's elements.
const (
	executionStatus = ".execution-summary"
	stageTabs       = ".stage-details .nav-pills"
	stagePanel      = ".stage-details"
	stageEvents     = ".manifest-events"
	stageError      = ".stage-details .alert-danger"
	rowHeading      = ".rollup-title-cell"
	detailsPanel    = ".detail-content"
)

// Selectors of the plugin's elements.
const (
	rolloutCard  = ".fl-rollout"
	banner       = ".fl-banner"
	groupPreview = ".fl-group"
)

const pipelineName = "Release web"

func deployStage(account string, manifests ...object) object {
	return object{"type": "deployManifest", "name": "Deploy to " + account, "account": account, "source": "text",
		"moniker": object{"app": application}, "manifests": manifests}
}

func scaleStage(account string) object {
	return object{"type": "scaleManifest", "name": "Scale", "account": account, "app": application,
		"location": namespace, "mode": "static", "manifestName": "deployment web", "replicas": 3}
}

func (f *fixture) deletePipeline() {
	f.t.Helper()
	err := f.Front50.REST(testenv.AdminUser).Do(f.t.Context(), http.MethodDelete,
		"/pipelines/"+application+"/"+url.PathEscape(pipelineName), nil, nil)
	if !hasStatus(err, http.StatusNotFound) {
		must.NoError(f.t, err)
	}
	f.awaitPipelines()
}

// savePipeline replaces the application's pipeline with one that has a single stage, and returns its ID.
func (f *fixture) savePipeline(stage object) string {
	f.t.Helper()
	id, ctx, front50 := rand.Text(), f.t.Context(), f.Front50.REST(testenv.AdminUser)
	f.deletePipeline()
	stage["refId"], stage["cloudProvider"], stage["requisiteStageRefIds"] = "0", "kubernetes", []string{}
	must.NoError(f.t, front50.Do(ctx, http.MethodPost, "/pipelines", object{"id": id, "application": application,
		"name": pipelineName, "stages": []object{stage}, "triggers": []object{}}, nil))
	f.awaitPipelines(id)
	return id
}

// awaitPipelines waits until DeveloperUser sees exactly the pipelines with ids. Each service caches the user's
// applications, and Front50 caches the pipelines.
func (f *fixture) awaitPipelines(ids ...string) {
	f.t.Helper()
	f.wait(func(ctx context.Context) error {
		var saved []struct{ ID string }
		gate := f.Gate.REST(testenv.DeveloperUser)
		if err := gate.Get(ctx, "/applications/"+application+"/pipelineConfigs", &saved); err != nil {
			return err
		}
		if !slices.EqualFunc(saved, ids, func(p struct{ ID string }, id string) bool { return p.ID == id }) {
			return fmt.Errorf("got the pipelines %v, want %s", saved, ids)
		}
		return gate.Get(ctx, "/applications/"+application+"/pipelines", nil)
	})
}

// start runs a stage with Deck's Start button, and opens the stage. It returns the execution's ID.
func (f *fixture) start(v variant, stage object) (*browser, string) {
	f.t.Helper()
	pipeline := f.savePipeline(stage)
	b := f.browse(v, "/executions")
	b.click(".execution-group a", "Start Manual Execution")
	b.click(".modal button[type=submit]", "Run")
	b.click(".execution-marker", "")
	var executions []orca.Execution
	client := f.orcaClient()
	must.NoError(f.t, client.REST.Get(f.t.Context(), "/pipelines?pipelineConfigIds="+pipeline, &executions))
	if len(executions) != 1 {
		f.t.Fatalf("got the executions %v, want one", executions)
	}
	id := executions[0].ID
	f.t.Cleanup(func() {
		if e, err := client.Get(context.Background(), id); err != nil || !e.Finished() {
			must.NoError(f.t, client.Cancel(context.Background(), id))
		}
	})
	return b, id
}

func (f *fixture) orcaClient() *orca.Client { return orca.NewClient(f.Env) }

func stageRoute(execution string) string { return "/executions/" + execution + "?stage=0" }

// cancel cancels the running execution with Deck's Cancel button.
func (b *browser) cancel() {
	b.t.Helper()
	b.click(".execution-actions button:has(.fa-times-circle)", "")
	b.click(".modal button[type=submit]", "Stop running")
	b.expect("body:not(.modal-open) "+executionStatus, orca.Canceled)
}
