package cluster

import (
	"net/http"
	"testing"
	"time"

	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/client-go/rest"

	"github.com/fairlead/fairlead/agent/internal/config"
	"github.com/fairlead/fairlead/internal/testing/must"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

func TestClient_AppliesDryRunAndCallerOnlyToItsOperation(t *testing.T) {
	t.Parallel()
	f, _, proxy := newProxiedFakeFixture(t)
	received := make(chan [2]string, 1)
	proxy.mu.Lock()
	proxy.configMapHandler = func(_ http.ResponseWriter, r *http.Request) bool {
		received <- [2]string{r.URL.Query().Get("dryRun"), r.Header.Get("Impersonate-User")}
		return true
	}
	proxy.mu.Unlock()

	modified := f.cluster.Client(t.Context())
	modified.EnableDryRun()
	must.NoError(t, modified.SetCaller(&linkv1.Caller{User: "alice"}, config.Impersonation{Enabled: true}))

	for operation, want := range map[*Client][2]string{modified: {"All", "alice"}, f.cluster.Client(t.Context()): {}} {
		client, err := operation.UnstructuredClient(schema.GroupVersion{Version: "v1"})
		must.NoError(t, err)
		must.NoError(t, client.Post().Resource("configmaps").Body([]byte(configMap("c"))).Do(t.Context()).Error())
		if got := <-received; got != want {
			t.Errorf("got the dry run and user %q, want %q", got, want)
		}
	}
}

// An interrupted write has an unknown outcome, and a watch must outlast the timeout.
func TestClient_ExemptsWritesAndWatchesFromRequestTimeout(t *testing.T) {
	t.Parallel()
	f, _, _ := newFakeKubeFixture(t)
	f.cluster.connection.requestTimeout = time.Minute
	operation := f.cluster.Client(t.Context())
	timeoutOf := func(newClient func(schema.GroupVersion) (*rest.RESTClient, error)) time.Duration {
		client, err := newClient(schema.GroupVersion{Version: "v1"})
		must.NoError(t, err)
		return client.Client.Timeout
	}
	read, watch := timeoutOf(operation.UnstructuredClient), timeoutOf(operation.UnstructuredWatchClient)
	operation.DisableRequestTimeout()
	if write := timeoutOf(operation.UnstructuredClient); read != time.Minute || watch != 0 || write != 0 {
		t.Errorf("got the timeouts %v for reads, %v for watches and %v for writes", read, watch, write)
	}
}
