package operations

import (
	"strings"
	"testing"

	"github.com/fairlead/fairlead/bridge/internal/core/operations/kubectl"
	"github.com/fairlead/fairlead/internal/testing/must"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

func TestObjectKeys_NamesEveryObject(t *testing.T) {
	const config = "{apiVersion: v1, kind: ConfigMap, metadata: {name: a, namespace: shop, labels: {tier: web}}}\n"
	const manifests = "---\n" + config + "---\n{apiVersion: serving.knative.dev/v1, kind: Service, metadata: {name: b}}"
	deleted := &linkv1.Outcome{State: linkv1.Outcome_STATE_DONE,
		Effects: []*linkv1.Effect{{Resource: "crontab.example.com", Namespace: "team", Name: "a"}}}
	for _, c := range []struct {
		command, stdin string
		outcome        *linkv1.Outcome
		want           string
	}{
		{"apply -o json -f -", manifests, nil, "configmap/shop/a\nservice.serving.knative.dev//b\n"},
		{"-n shop apply -o json -f -", manifests, nil, "configmap/shop/a\nservice.serving.knative.dev/shop/b\n"},
		{"apply -o json -f - -l tier=web", manifests, nil, "configmap/shop/a\n"},
		{"apply -o json -f - -l =", manifests, nil, "configmap/shop/a\nservice.serving.knative.dev//b\n"},
		{"apply -o json -f -", "[", nil, "//\n"},
		{"-n shop delete pod -l a=b", "", &linkv1.Outcome{State: linkv1.Outcome_STATE_UNKNOWN}, "pod/shop/\n"},
		{"-n shop delete pod/a", "", &linkv1.Outcome{State: linkv1.Outcome_STATE_DONE}, "pod/shop/a\n"},
		{"create -o json -f -", `{"apiVersion":"v1","kind":"Pod","metadata":{"generateName":"a-"}}`, nil, "\n"},
		{"-n shop scale deploy/web --replicas=2", "", nil, "deployment/shop/web\n"},
		{"-n shop delete pod -l a=b", "", nil, "pod/shop/\n"},
		{"-n shop delete pod -l a=b", "", &linkv1.Outcome{State: linkv1.Outcome_STATE_DONE}, "\n"},
		{"delete ct/a", "", deleted, "crontab.example.com/team/a\n"},
		{"apply -o json -f -", strings.Repeat("---\n"+config, 4000), nil, "//\n"},
	} {
		op, _, err := kubectl.Parse(strings.Fields(c.command), []byte(c.stdin))
		must.NoError(t, err)
		if got := ObjectKeys(op, c.outcome); got != c.want {
			t.Errorf("%s: got keys %q, want %q", c.command, got, c.want)
		}
	}
}
