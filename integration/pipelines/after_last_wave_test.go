package pipelines

import (
	"encoding/json"
	"errors"
	"net/http"
	"testing"

	"github.com/fairlead/fairlead/internal/testing/must"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
	"github.com/fairlead/fairlead/testenv"
)

// Orca reads one manifest after the other, and discards the results if a read is denied. The first read stops the
// rollout, so the second gets a placeholder. The group has no health checks, so that Orca's wait finds the failure.
func TestStageWait_FailsWithCauseAfterLastWave(t *testing.T) {
	const cause = `configmap \W*settings\W* not found`
	c := newSuite(t).newCase(t, defaultGroup, canary, second, third)
	c.useOwnGroup(object{"autoRollback": true, "settle": "0s"})
	c.runToSuccess(c.deploy(c.deployment("web:1")))
	for _, n := range c.members {
		createConfigUnlessFailing(c, n, n == second)
	}
	var release []object
	for _, name := range []string{"web", "worker"} {
		release = append(release, c.workload("Deployment", name, name+":2").failingAfter(failAfter).
			withContainer(object{"envFrom": []object{{"configMapRef": object{"name": "settings"}}}}))
	}

	e := c.runToFailure(c.deploy(release...))
	t.Log(e)
	c.expectError(e, "failed after the last wave.*"+cause)
	c.expectMemberNamed(e, second)
	awaitRollout(c, e, "is rolled back", func(r *adminv1.Rollout) bool {
		return r.GetRollback().GetState() == "complete"
	})
	c.expectIn(second, healthyWeb("web:1")...)

	for what, path := range map[string]string{
		"the Rollout tab":        application + "/fairlead-rollout_" + e.ID + "_" + e.Stage(0).ID,
		"the removed Deployment": c.namespace + "/deployment%20worker",
	} {
		readAs := func(user string) (response json.RawMessage, err error) {
			client := c.env.RESTAs(user)
			client.Header.Set("X-SPINNAKER-EXECUTION-ID", e.ID+":"+e.Stage(0).ID+":99")
			err = client.Get(c.ctx, "/manifests/"+c.account+"/"+path, &response)
			return response, err
		}
		response, err := readAs(testenv.DeveloperUser)
		must.NoError(t, err)
		c.expectMatches(what, string(response), "(?i)"+cause)
		if c.env.Fiat == nil {
			continue
		}
		// This user can read the accounts, but not the application.
		response, err = readAs(testenv.ReaderUser)
		if denied, ok := errors.AsType[*testenv.StatusError](err); !ok || denied.Code != http.StatusForbidden {
			t.Errorf("%s without READ on the application: got %s, %v, want status 403", what, response, err)
		}
	}
}
