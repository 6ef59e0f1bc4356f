package execute

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/fairlead/fairlead/internal/testing/must"
)

// kubectl copies a Deployment's template through its Go types, so an undo drops the fields that the libraries lack.
// podNetwork is new in Kubernetes 1.38.
func TestRolloutUndo_KeepsNewPodFields(t *testing.T) {
	runInMemory(t, func(t *testing.T, f *diagnoseFixture) {
		const spec = `"spec":{"selector":{"matchLabels":{"app":"web"}},"template":{"metadata":{"labels":{"app":"web"}},
			"spec":{"podNetwork":%q,"containers":[{"name":"c","image":"web:1"}]}}}`
		created := f.mustRun(create(fmt.Sprintf(`{"apiVersion":"apps/v1","kind":"Deployment","metadata":{"name":"web"},`+
			spec+`}`, "Default"), "").op("default"))
		var owner metav1.PartialObjectMetadata
		must.NoError(t, json.Unmarshal([]byte(created), &owner))
		f.create("default", fmt.Sprintf(`{"apiVersion":"apps/v1","kind":"ReplicaSet","metadata":{"name":"web-1",
			"labels":{"app":"web"},"annotations":{"deployment.kubernetes.io/revision":"1"},
			"ownerReferences":[{"apiVersion":"apps/v1","kind":"Deployment","name":"web","uid":%q,"controller":true}]},`+
			spec+`}`, owner.UID, "Isolated"))

		f.mustRun(rolloutUndo("deployment", "web", 1).op("default"))

		if got := f.mustRun(get("deployment", "web").op("default")); !strings.Contains(got, `"Isolated"`) {
			t.Errorf("the Deployment lacks the revision's podNetwork: %s", got)
		}
	})
}
