package diff

import (
	"encoding/json"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/strategicpatch"

	"github.com/fairlead/fairlead/bridge/internal/base/kube"
	"github.com/fairlead/fairlead/internal/testing/must"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

func TestPredict_MatchesStrategicMergeOfKubernetesTypes(t *testing.T) {
	const workload = `{kind: Deployment, metadata: {finalizers: [a]}, spec: {template: {spec: {
  tolerations: [{key: a}], volumes: [{name: a}],
  containers: [{name: app, args: [a], env: [{name: A}], ports: [{containerPort: 80}], volumeMounts: [{mountPath: /a}]},
    {name: proxy}]}}}}`
	for _, c := range []struct {
		live, patch string
		typed       any
	}{
		{workload, `{"metadata":{"finalizers":["b"]},"spec":{"template":{"spec":{"tolerations":[{"key":"b"}],` +
			`"volumes":[{"name":"b"}],"containers":[{"name":"app","args":["b"],"env":[{"name":"B"}],` +
			`"ports":[{"containerPort":81}],"volumeMounts":[{"mountPath":"/b"}]}]}}}}`, appsv1.Deployment{}},
		{workload, `{"spec":{"template":{"spec":{"containers":[{"name":"proxy","$patch":"delete"}]}}}}`,
			appsv1.Deployment{}},
		{"{kind: Service, spec: {ports: [{port: 80}]}}", `{"spec":{"ports":[{"port":81}]}}`, corev1.Service{}},
	} {
		live := decode(t, c.live)
		original, err := json.Marshal(live)
		must.NoError(t, err)
		content, err := strategicpatch.StrategicMergePatch(original, []byte(c.patch), c.typed)
		must.NoError(t, err)
		want, err := kube.Decode(content)
		must.NoError(t, err)
		got := Predict(live, &linkv1.Operation{
			Operation: &linkv1.Operation_Patch{Patch: &linkv1.Patch{Patch: []byte(c.patch)}},
		})
		if difference := Compare(want, got); !difference.IsEmpty() {
			t.Errorf("%s: %s", c.patch, describe(difference, Privileged))
		}
	}
}
