package cluster

import (
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/fairlead/fairlead/agent/internal/config"
	"github.com/fairlead/fairlead/internal/testing/must"
)

func TestListRules_IsIncompleteIfReviewsAreNotOffered(t *testing.T) {
	for status, isOffered := range map[int]bool{
		http.StatusBadRequest:          false,
		http.StatusForbidden:           false,
		http.StatusNotFound:            false,
		http.StatusMethodNotAllowed:    false,
		http.StatusInternalServerError: true,
	} {
		server := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			w.WriteHeader(status)
		}))
		t.Cleanup(server.Close)
		c := newTestCluster(t, config.Account{Insecure: true}, Options{Access: newAccess(server.URL, nil, "a")})
		t.Cleanup(c.Close)
		client, err := c.newAccessClient(t.Context())
		must.NoError(t, err)

		rules, err := client.listRules(t.Context(), "default")
		if (err != nil) != isOffered || rules.Incomplete == isOffered {
			t.Errorf("status %d: got %v, %v", status, rules, err)
		}
	}
}
