package cluster

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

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

// uidServer is a fake API server whose cluster can be replaced.
type uidServer struct {
	*httptest.Server

	uid    atomic.Value
	writes atomic.Int32
}

func startUIDServer(t *testing.T) *uidServer {
	s := &uidServer{}
	s.uid.Store("a")
	s.Server = httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch uid := s.uid.Load(); {
		case r.Method != http.MethodGet:
			s.writes.Add(1)
		case uid == "forbidden":
			w.WriteHeader(http.StatusForbidden)
		case uid == "throttled":
			w.Header().Set("Retry-After", "7")
			w.WriteHeader(http.StatusTooManyRequests)
		case uid == "garbled":
			fmt.Fprint(w, "<html>")
		default:
			fmt.Fprintf(w, `{"items":[{"metadata":{"uid":%q}}]}`, uid)
		}
	}))
	t.Cleanup(s.Close)
	return s
}

// sendWrite sends one write with the account's credentials, and returns the status and the headers of the response.
func sendWrite(t *testing.T, c *Cluster, body io.Reader) (int, http.Header, error) {
	request, err := http.NewRequestWithContext(t.Context(), http.MethodPost, c.Server(), body)
	must.NoError(t, err)
	response, err := c.connection.transports.RoundTrip(request)
	if err != nil {
		return 0, nil, err
	}
	return response.StatusCode, response.Header, response.Body.Close()
}

func TestBoundCluster_IsCheckedAgainIfClusterMayHaveChanged(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		age                       time.Duration
		losesConnection, isReread bool
	}{
		"recent UID":      {age: -time.Hour},
		"expired UID":     {age: uidTTL, isReread: true},
		"lost connection": {age: -time.Hour, losesConnection: true, isReread: true},
	} {
		server := startUIDServer(t)
		c := newTestCluster(t, config.Account{}, Options{Access: newAccess(server.URL, nil, "token")})
		c.SetBoundCluster([]string{"uid:a"})
		_, _, err := sendWrite(t, c, nil)
		must.NoError(t, err)

		current := c.connection.transports.current.Load()
		lost := current.lostConnections.Load()
		current.lastUID.Store(&uidReading{uid: "a", readAt: time.Now().Add(-test.age), lostConnections: lost})
		server.uid.Store("b")
		if test.losesConnection {
			server.CloseClientConnections()
			must.Eventually(t, time.Minute, "the client notices the loss", func() bool {
				return current.lostConnections.Load() > lost
			})
		}
		_, _, err = sendWrite(t, c, nil)
		if errors.Is(err, errOtherCluster) != test.isReread || (server.writes.Load() == 1) != test.isReread {
			t.Errorf("%s: got %v and %d writes", name, err, server.writes.Load())
		}
	}
}

func TestBoundCluster_SendsNothingUnlessClusterIsConfirmed(t *testing.T) {
	t.Parallel()
	server := startUIDServer(t)
	c := newTestCluster(t, config.Account{}, Options{Access: newAccess(server.URL, nil, "token")})
	c.SetBoundCluster([]string{"ca:other"})
	if _, _, err := sendWrite(t, c, nil); !errors.Is(err, errOtherCluster) {
		t.Errorf("another CA: got %v", err)
	}

	c.SetBoundCluster([]string{"host:" + server.URL, "uid:a"})
	server.uid.Store("garbled")
	if _, _, err := sendWrite(t, c, nil); err == nil {
		t.Error("an unreadable UID was accepted")
	}
	server.uid.Store("throttled")
	status, header, err := sendWrite(t, c, nil)
	if status != http.StatusTooManyRequests || header.Get("Retry-After") != "7" {
		t.Errorf("throttled: got %d, %v and %v, want the API server's response", status, header, err)
	}
	if writes := server.writes.Load(); writes != 0 {
		t.Errorf("%d writes were sent", writes)
	}
}

// The kinds of another cluster would drop the bound cluster's rows.
func TestBoundCluster_BlocksDiscoveryOfOtherCluster(t *testing.T) {
	t.Parallel()
	for _, hasCatalog := range []bool{false, true} {
		f, _, _ := newFakeKubeFixture(t)
		c := f.cluster
		if hasCatalog {
			_, err := c.catalogCache.get(t.Context())
			must.NoError(t, err)
		}
		c.SetBoundCluster([]string{"ca:other"})
		if _, err := (&watchManager{cluster: c}).discover(t.Context()); !errors.Is(err, errOtherCluster) {
			t.Errorf("has a catalog: %t: got %v", hasCatalog, err)
		}
		identity, isVerified := c.DeclaredIdentity()
		if problem := c.Status().Problem; !isVerified || problem != "" {
			t.Errorf("has a catalog: %t: verified: %t, problem: %q", hasCatalog, isVerified, problem)
		}

		<-c.configChanged // The fixture has set the cache policy.
		c.SetBoundCluster(identity)
		if len(c.configChanged) == 0 {
			t.Error("approving the cluster does not end the backoff of discovery")
		}
	}
}

func TestIdentify_FailsUnlessSameClusterResponds(t *testing.T) {
	t.Parallel()
	server := startUIDServer(t)
	opts := Options{Access: newAccess(server.URL, nil, "token")}
	want := []string{"host:" + server.URL, "uid:a"}
	c := newTestCluster(t, config.Account{}, opts)
	for _, step := range []struct {
		uid      string
		succeeds bool
	}{{"a", true}, {"throttled", false}, {"garbled", false}, {"forbidden", true}, {"b", false}} {
		server.uid.Store(step.uid)
		if err := c.Identify(t.Context()); (err == nil) != step.succeeds || !slices.Equal(c.Identity(), want) {
			t.Errorf("%s: got %v and the identity %v", step.uid, err, c.Identity())
		}
	}

	successor := newTestCluster(t, config.Account{}, opts)
	if !successor.InheritIdentity(c) || !slices.Equal(successor.Identity(), want) {
		t.Errorf("the successor has the identity %v", successor.Identity())
	}
	moved := newTestCluster(t, config.Account{}, Options{Access: newAccess(server.URL+"/other", nil, "token")})
	if moved.InheritIdentity(c) {
		t.Error("an account on another API server inherited the identity")
	}
}

func TestDeclaredIdentity_IsUnverifiedAfterFailedCheck(t *testing.T) {
	t.Parallel()
	server := startUIDServer(t)
	server.uid.Store("throttled")
	c := newTestCluster(t, config.Account{}, Options{Access: newAccess(server.URL, nil, "token")})
	(&watchManager{cluster: c}).checkIdentity(t.Context())
	if identity, isVerified := c.DeclaredIdentity(); isVerified {
		t.Errorf("%v counts as verified", identity)
	}
}

func TestDeclaredIdentity_IsUnverifiedAfterCAChanges(t *testing.T) {
	t.Parallel()
	server, ca := newTokenEchoServer(t, nil)
	c := newTestCluster(t, config.Account{}, Options{Access: newAccess(server.URL, ca, "token")})
	c.recordIdentity(c.connection.transports.current.Load(), "a")
	must.NoError(t, c.UpdateCredentials(newAccess(server.URL, nil, "token")))
	if _, isVerified := c.DeclaredIdentity(); isVerified || len(c.configChanged) == 0 {
		t.Errorf("verified: %t, and %d checks were requested", isVerified, len(c.configChanged))
	}
}
