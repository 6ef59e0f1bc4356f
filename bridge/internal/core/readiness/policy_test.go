package readiness

import (
	"testing"

	"github.com/fairlead/fairlead/bridge/internal/base/kube"
	"github.com/fairlead/fairlead/internal/health"
	"github.com/fairlead/fairlead/internal/testing/must"
)

func TestForRollouts_WaitsWithoutOptIn(t *testing.T) {
	const (
		rollout    = `"apiVersion":"argoproj.io/v1alpha1","kind":"Rollout"`
		database   = `"apiVersion":"example.com/v1","kind":"Database"`
		other      = `"apiVersion":"example.com/v1","kind":"Topic"`
		autoscaler = `"apiVersion":"autoscaling/v2","kind":"HorizontalPodAutoscaler"`
		claim      = `"apiVersion":"v1","kind":"PersistentVolumeClaim"`

		degraded = `"observedGeneration":2,"phase":"Degraded"`
		ready    = `"conditions":[{"type":"Ready","status":"True"}]`
		stalled  = `"conditions":[{"type":"Stalled","status":"True"}]`
	)
	policies := PolicyFunc(func(string) Policy {
		return Policy{Rules: NewRules(
			Rule{APIGroup: "example.com", Kind: "Database", Healthy: compileOptional(t, "status.isUp")},
			Rule{APIGroup: "*", Kind: "*", Healthy: compileOptional(t, "true")})}
	})
	for name, c := range map[string]struct {
		kind, status string
		want         health.State
	}{
		"built-in rule":   {rollout, degraded, health.Failed},
		"rule, no status": {rollout, "", health.Progressing},
		"expression":      {database, `"isUp":false`, health.Progressing},
		"true expression": {database, `"isUp":true`, health.Healthy},
		"no status":       {other, "", health.Healthy},
		"other status":    {other, `"partitions":3`, health.Healthy},
		"old generation":  {other, `"observedGeneration":1`, health.Progressing},
		"stalled":         {other, `"observedGeneration":2,` + stalled, health.Failed},
		"stalled earlier": {other, stalled, health.Progressing},
		"reconciling":     {other, `"conditions":[{"type":"Reconciling","status":"True"}]`, health.Progressing},
		"not ready":       {other, `"conditions":[{"type":"Ready","status":"False"}]`, health.Progressing},
		"ready":           {other, `"phase":"Pending",` + ready, health.Healthy},
		"degraded":        {other, degraded, health.Failed},
		"pending":         {other, `"phase":"Pending"`, health.Progressing},
		"scaling":         {autoscaler, `"currentReplicas":1,"desiredReplicas":2`, health.Progressing},
		"scaled":          {autoscaler, `"currentReplicas":2,"desiredReplicas":2`, health.Healthy},
		"native kind":     {claim, `"phase":"Pending"`, health.Healthy},
	} {
		object, err := kube.Decode([]byte(`{` + c.kind + `,"metadata":{"generation":2},"status":{` + c.status + `}}`))
		must.NoError(t, err)
		policy := policies.ForRollouts().For("prod")
		if got := policy.Assess(object, nil); got.State != c.want {
			t.Errorf("%s: got %+v, want %s", name, got.Status, c.want)
		}

		optedOut := object.With("false", "metadata", "annotations", WaitAnnotation)
		if got := policy.Assess(optedOut, nil); got.State != health.Healthy {
			t.Errorf("%s: got %+v after an opt-out, want Healthy", name, got.Status)
		}
		if got := policies.For("prod").Assess(object, nil); got.State != health.Healthy {
			t.Errorf("%s: got %+v for a single account, want Healthy", name, got.Status)
		}
	}
}
