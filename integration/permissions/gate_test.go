package permissions

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"strconv"

	"github.com/fairlead/fairlead/internal/testing/must"
	"github.com/fairlead/fairlead/testenv"
)

// stage returns a Kubernetes stage for the fixture's namespace.
func (f *fixture) stage(stageType, account string, fields object) object {
	stage := object{"type": stageType, "name": stageType, "account": account, "cloudProvider": "kubernetes",
		"app": application, "moniker": object{"app": application}, "location": f.name, "mode": "static",
		"source": "text"}
	maps.Copy(stage, fields)
	return stage
}

func (f *fixture) deployStage(account string, manifests ...object) object {
	return f.stage("deployManifest", account, object{"manifests": manifests})
}

// runPipeline saves a pipeline of consecutive stages in Front50, and runs it through Gate as a user. It returns an
// error unless the pipeline succeeds.
func (f *fixture) runPipeline(ctx context.Context, user string, stages ...object) error {
	for i, stage := range stages {
		if stage["refId"] = strconv.Itoa(i); i > 0 {
			stage["requisiteStageRefIds"] = []string{strconv.Itoa(i - 1)}
		}
	}
	// After concurrent saves, Front50's cached list can lack a pipeline. Gate finds an ID without that list.
	id := rand.Text()
	if err := f.Front50.REST(testenv.AdminUser).Do(ctx, http.MethodPost, "/pipelines",
		object{"id": id, "application": application, "name": "test-" + id, "stages": stages}, nil); err != nil {
		return err
	}
	var started struct{ Ref string }
	if err := f.Gate.REST(user).Do(ctx, http.MethodPost, "/pipelines/"+application+"/"+id, object{},
		&started); err != nil {
		return err
	}
	return f.awaitExecution(started.Ref)
}

func (f *fixture) awaitExecution(path string) error {
	var execution struct {
		Status  string
		EndTime int64
		Stages  []struct {
			Context struct {
				Exception struct{ Details struct{ Error, Errors any } }
				Tasks     []struct{ Exception any } `json:"kato.tasks"`
			}
		}
	}
	err := testenv.Wait(must.Context(f.t, waitTimeout), func(ctx context.Context) error {
		if err := f.Orca.REST(testenv.AdminUser).Get(ctx, path, &execution); err != nil || execution.EndTime > 0 {
			return err
		}
		return fmt.Errorf("%s is %s", path, execution.Status)
	})
	if err != nil || execution.Status == "SUCCEEDED" {
		return err
	}
	failures, _ := json.Marshal(execution.Stages) // The value was decoded from JSON.
	return fmt.Errorf("%s is %s: %s", path, execution.Status, failures)
}
