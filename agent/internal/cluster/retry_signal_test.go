package cluster

import (
	"testing"
	"testing/synctest"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/fairlead/fairlead/agent/internal/cluster/kubejson"
	"github.com/fairlead/fairlead/internal/testing/must"
)

func TestParseResourcePath_FindsNamespaceAndResource(t *testing.T) {
	for path, want := range map[string]string{
		"/api/v1/namespaces/shop/pods":                        "shop pods",
		"/apis/apps/v1/namespaces/shop/deployments/web/scale": "shop deployments.apps",
		"/apis/example.com/v1/widgets":                        " widgets.example.com",
		"/api/v1/namespaces/shop":                             " namespaces",
		"/apis/apps/v1":                                       "",
		"/openapi/v3/apis/apps/v1":                            "",
		"/":                                                   "",
	} {
		for _, prefix := range []string{"", "/k8s/clusters/c-1"} {
			got := ""
			if namespace, resource, ok := parseResourcePath("https://example.com"+prefix, prefix+path); ok {
				got = namespace + " " + resource.String()
			}
			if got != want {
				t.Errorf("%s: got %q, want %q", prefix+path, got, want)
			}
		}
	}
}

func TestRetrySignal_EndsBackoffOfAffectedWatches(t *testing.T) {
	pods, services := schema.GroupResource{Resource: "pods"}, schema.GroupResource{Resource: "services"}
	for name, c := range map[string]struct {
		namespace string
		resource  schema.GroupResource
		isWrite   bool
		wantWait  time.Duration
	}{
		"read of the kind":           {"shop", pods, false, 0},
		"write of another kind":      {"shop", services, true, 0},
		"read of another kind":       {"shop", services, false, time.Minute},
		"write in another namespace": {"preview", pods, true, time.Minute},
	} {
		synctest.Test(t, func(t *testing.T) {
			var set retrySignalSet
			signal, start := set.add("shop", pods, true), time.Now()
			set.notifySuccess(c.namespace, c.resource, c.isWrite)
			must.NoError(t, signal.sleep(t.Context(), time.Minute, nil))
			if waited := time.Since(start); waited != c.wantWait {
				t.Errorf("%s: waited %s, want %s", name, waited, c.wantWait)
			}
		})
	}
}

func TestRetrySignal_LimitsEarlyRetries(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var set retrySignalSet
		signal, start := set.add("", schema.GroupResource{Resource: "pods"}, true), time.Now()
		for range earlyRetryBurst + 3 {
			set.notifyAll()
			must.NoError(t, signal.sleep(t.Context(), time.Minute, nil))
		}
		if waited := time.Since(start); waited != 3*minEarlyRetryInterval {
			t.Errorf("waited %s, want %s", waited, 3*minEarlyRetryInterval)
		}
	})
}

func TestRetrySignal_KeepsBackoffOfCostlyFailureDuringDeploy(t *testing.T) {
	pods := schema.GroupResource{Resource: "pods"}
	for _, failure := range []error{
		apierrors.NewTooManyRequests("later", 1), apierrors.NewTimeoutError("slow", 0), kubejson.ErrTooLarge,
	} {
		synctest.Test(t, func(t *testing.T) {
			var set retrySignalSet
			signal, start := set.add("", pods, true), time.Now()
			set.notifySuccess("shop", pods, true)
			must.NoError(t, signal.sleep(t.Context(), time.Minute, failure))
			if waited := time.Since(start); waited != time.Minute {
				t.Errorf("%v: waited %s after an operation, want the whole backoff", failure, waited)
			}
			set.notifyAll()
			must.NoError(t, signal.sleep(t.Context(), time.Minute, failure))
			if waited := time.Since(start); waited > time.Minute {
				t.Errorf("%v: a resync did not end the backoff", failure)
			}
		})
	}
}
