package plugin

import (
	"context"
	"fmt"
	"io"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/core/operations/call"
	"github.com/fairlead/fairlead/bridge/internal/core/operations/prefetch"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// newDeployRequests returns Clouddriver's commands for five applications of four manifests, and their hint.
func newDeployRequests() (requests []map[string]any, hint map[string]any) {
	var manifests []any
	var commands []string
	for i := range 5 {
		name := fmt.Sprint("app-", i)
		metadata := map[string]any{"name": name, "namespace": "shop",
			"annotations": map[string]any{"strategy.spinnaker.io/use-source-capacity": "true"}}
		for _, kind := range []string{"ConfigMap", "Secret", "Service", "Deployment"} {
			manifests = append(manifests, map[string]any{"kind": kind, "metadata": metadata})
		}
		commands = append(commands, "get configMap", "get secret", "get deployment "+name)
	}
	for range manifests {
		commands = append(commands, "apply -f -")
	}

	for _, command := range commands {
		request := executeRequest("prod", strings.Fields("--namespace=shop -o json "+command)...)
		request["execution"] = "execution:stage:2"
		request["stdin"] = []byte("{}")
		requests = append(requests, request)
	}
	return requests, map[string]any{"manifests": manifests}
}

func TestExecute_OverlapsOnlyTheReadsOfADeploy(t *testing.T) {
	const roundTrip = 80 * time.Millisecond
	runner := runnerFunc(func(context.Context, string, *linkv1.Operation, call.Options,
		io.Writer) (*linkv1.Outcome, error) {
		time.Sleep(roundTrip)
		return &linkv1.Outcome{State: linkv1.Outcome_STATE_DONE}, nil
	})

	for _, test := range []struct {
		hasHint    bool
		roundTrips int
	}{{true, 21}, {false, 35}} {
		synctest.Test(t, func(t *testing.T) {
			e := &testEndpoint{t: t, url: "http://127.0.0.1", secretFile: filepath.Join(t.TempDir(), "secret")}
			s := newTestServer(t, e.secretFile, newFakeRegistry(newAccount("prod")), runner)
			s.opts.Prefetcher = prefetch.New(prefetch.Options{Runner: runner,
				WriteVersion:  func(context.Context, string) (string, error) { return "1", nil },
				MaxOperations: func(string) uint32 { return 0 }})
			requests, hint := newDeployRequests()
			if test.hasHint {
				requests[0]["deployHint"] = hint
			}

			start := time.Now()
			for _, request := range requests {
				s.Handler().ServeHTTP(httptest.NewRecorder(), e.newStreamRequest(t.Context(), "Execute", request))
			}
			if got := int(time.Since(start) / roundTrip); got != test.roundTrips {
				t.Errorf("got %d serial round trips, want %+v", got, test)
			}
		})
	}
}
