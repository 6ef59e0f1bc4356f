package cluster

import (
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/fairlead/fairlead/agent/internal/config"
	"github.com/fairlead/fairlead/internal/testing/must"
)

// This test uses a fake server, on which the token selects the cluster or a fault.
func TestBoundCluster_IsCheckedBeforeTheFirstRequestWithNewCredentials(t *testing.T) {
	var writes atomic.Int32
	faults := map[string]int{"expired": http.StatusUnauthorized, "failing": http.StatusInternalServerError,
		"namespaced": http.StatusForbidden}
	server := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		token := strings.TrimPrefix(r.Header.Get("Authorization"), "Bearer ")
		switch {
		case r.Method != http.MethodGet:
			writes.Add(1)
		case faults[token] != 0:
			w.WriteHeader(faults[token])
		default:
			fmt.Fprintf(w, `{"items":[{"metadata":{"uid":%q}}]}`, token)
		}
	}))
	defer server.Close()
	c := newTestCluster(t, config.Account{Insecure: true}, Options{Access: newAccess(server.URL, nil, "a")})
	defer c.Close()
	c.SetBoundCluster([]string{"host:" + server.URL, "uid:a"})
	// One client spans all changes, like a running operation.
	client, err := c.Client(t.Context()).UnstructuredClient(schema.GroupVersion{Version: "v1"})
	must.NoError(t, err)

	succeeds := func(err error) bool { return err == nil }
	for _, step := range []struct {
		token      string
		wantWrites int32
		isExpected func(error) bool
	}{
		{"a", 1, succeeds},
		{"b", 0, func(err error) bool { return errors.Is(err, errOtherCluster) }},
		{"expired", 0, apierrors.IsUnauthorized},
		{"failing", 0, apierrors.IsInternalError},
		{"namespaced", 1, succeeds},
		{"a", 1, succeeds},
	} {
		must.NoError(t, c.UpdateCredentials(newAccess(server.URL, nil, step.token)))
		err := client.Delete().Resource("namespaces").Name("shop").Do(t.Context()).Error()
		if got := writes.Swap(0); got != step.wantWrites || !step.isExpected(err) {
			t.Errorf("token %s: got %d writes and error %v, want %d writes", step.token, got, err, step.wantWrites)
		}
	}
}
