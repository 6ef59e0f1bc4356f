package kubejson

import (
	"bytes"
	"os"
	"strings"
	"testing"

	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/fairlead/fairlead/internal/cachefields"
	"github.com/fairlead/fairlead/internal/testing/must"
	"github.com/fairlead/fairlead/proto/cats"
)

func TestReduced_KeepsOnlyExpectedShapes(t *testing.T) {
	const applied = `"kubectl.kubernetes.io/last-applied-configuration":"x"`
	for _, c := range []struct{ group, kind, fields, want string }{
		{"", "Pod", `"spec":"x","status":["x"],"Spec":{},"new":"x"`, ``},
		{"", "Pod", `"sp\u0065c":{"containers":{"image":"x"},"nodeName":"n"}`, `"spec":{"nodeName":"n"}`},
		{"", "Pod", `"spec":{"containers":["x",null,[{"name":"x"}],{"name":"c","image":{"env":"x"}},1]}`,
			`"spec":{"containers":[{"name":"c"}]}`},
		{"", "Pod", `"status":{"containerStatuses":[{"ready":false,"state":{"running":{"startedAt":"x"}},` +
			`"lastState":{"terminated":{"exitCode":1,"message":"x"}}}]}`,
			`"status":{"containerStatuses":[{"lastState":{"terminated":{"exitCode":1}},"ready":false,` +
				`"state":{"running":{}}}]}`},
		{"apps", "Deployment", `"spec":{"replicas":["x"],"template":{"spec":{"containers":["x",{"image":"i"}]}}}`,
			`"spec":{"template":{"spec":{"containers":[{"image":"i"}]}}}`},
		{"", "Service", `"metadata":{"labels":{"a":"b","c":1,"d":{"e":"x"}},"annotations":"x","ownerReferences":{}}`,
			`"metadata":{"labels":{"a":"b"}}`},
		{"networking.k8s.io", "NetworkPolicy", `"spec":{"podSelector":{}}`, `"spec":{}`},
		{"", "ReplicationController", `"metadata":{"uid":"x","resourceVersion":"1"},"spec":{}`, `"metadata":{}`},
		{"", "Event", `"message":"x","lastTimestamp":"x","series":{"lastObservedTime":"x"}`, ``},
		{"example.com", "Service", `"metadata":{"resourceVersion":"1","managedFields":[],` +
			`"annotations":{"a":"b",` + applied + `}},"spec":[null,{"a":1}]`,
			`"metadata":{"annotations":{}},"spec":[null,{"a":1}]`},
		{"argoproj.io", "Rollout", `"metadata":{"annotations":{"a":"x","moniker.spinnaker.io/cluster":"c"},` +
			`"labels":{"env":"prod"}},"spec":{"replicas":2,"template":{"metadata":{"annotations":{"a":"x"}},` +
			`"spec":{"containers":[{"name":"c","image":"i","env":[{"value":"x"}],"new":"x"}],"volumes":["x"]}}}`,
			`"metadata":{"annotations":{"moniker.spinnaker.io/cluster":"c"},"labels":{"env":"prod"}},` +
				`"spec":{"replicas":2,"template":{"metadata":{},"spec":{"containers":[{"image":"i","name":"c"}]}}}`},
		{"example.com", "Task", `"status":{"steps":[[{"args":["x"],"image":"i","livenessProbe":{"path":"x"}}]]}`,
			`"status":{"steps":[[{"image":"i"}]]}`},
		{"example.com", "Widget", `"metadata":{"annotations":[{` + applied + `}]}`, `"metadata":{}`},
	} {
		kind := schema.GroupVersionKind{Group: c.group, Version: "v1", Kind: c.kind}
		raw, fields := []byte("{"+c.fields+"}"), cachefields.Reduced.Select(kind.GroupKind())
		want := strings.TrimSuffix(`{"apiVersion":"`+kind.GroupVersion().String()+`","kind":"`+c.kind+`",`+c.want, ",")
		if got := assertWatchedMatchesFetched(t, raw, kind, fields); got != want+"}" {
			t.Errorf("%s %s:\ngot  %s\nwant %s}", c.kind, raw, got, want)
		}
		whole, err := DecodeItem(raw, kind, all)
		must.NoError(t, err)
		fields.Sent.Prune(whole)
		if got, _ := cats.AppendCanonicalJSON(nil, whole); string(got) != want+"}" {
			t.Errorf("%s %s was pruned to %s", c.kind, raw, got)
		}
	}
}

// BenchmarkRecordedPods decodes and renders the 11 recorded pod states.
func BenchmarkRecordedPods(b *testing.B) {
	pods, err := os.ReadFile("../../../../integration/benchmarks/internal/recorded/testdata/pods.jsonl")
	must.NoError(b, err)
	for _, mode := range []cachefields.Mode{cachefields.Full, cachefields.Reduced} {
		b.Run(string(mode), func(b *testing.B) {
			fields, inventory := mode.Select(podKind.GroupKind()), cats.NewInventory("a", cats.Options{})
			rowBytes := 0
			for b.Loop() {
				for pod := range bytes.Lines(pods) {
					WithInventoryObject(pod, podKind, fields.Decoded, func(object map[string]any, _ error) {
						fields.Sent.Prune(object)
						changes, err := inventory.Put(object)
						if err != nil {
							b.Fatal(err)
						}
						for _, c := range changes {
							rowBytes += len(c.Body)
						}
					})
				}
			}
			b.ReportMetric(float64(rowBytes)/float64(b.N), "row-bytes/op")
		})
	}
}
