package cluster

import (
	"context"
	"encoding/base64"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/fairlead/fairlead/agent/internal/config"
	"github.com/fairlead/fairlead/agent/internal/credentials"
	"github.com/fairlead/fairlead/internal/reasoncode"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
	"github.com/fairlead/fairlead/testenv/fakekube"
	"k8s.io/client-go/rest"
)

// newFakeKubeFixture returns a fixture on a fake API server that supports fault injection, and valid credentials for
// the server.
func newFakeKubeFixture(t *testing.T) (*fixture, *fakekube.Cluster, *credentials.ClusterAccess) {
	t.Helper()
	fake, file := startFakeKube(t)
	f := newFixture(t, file, nil)
	f.cluster.SetCachePolicy(&linkv1.CachePolicy{Kinds: []string{"cm", "pod"}})
	access, err := loadAccess(config.Account{KubeconfigFile: file})
	if err != nil {
		t.Fatal(err)
	}
	return f, fake, access
}

// reportedProblem returns the problem in the last cluster info that the sink received.
func (f *fixture) reportedProblem() (problem string) {
	f.sink.withLock(func() { problem = f.sink.facts.GetProblem() })
	return problem
}

func (f *fixture) useToken(access *credentials.ClusterAccess, token string) {
	f.t.Helper()
	other := *access
	copied := *access.RESTConfig
	copied.BearerToken, other.RESTConfig = token, &copied
	if err := f.cluster.UpdateCredentials(&other); err != nil {
		f.t.Fatal(err)
	}
}

func TestAuthCheck_ReportsRejectedCredentials(t *testing.T) {
	t.Parallel()
	f, _, access := newFakeKubeFixture(t)
	f.run()
	f.eventually("the kinds are live", func() bool { return f.sink.isLive("configMap", "pod") })
	f.useToken(access, "wrong-s3cret")
	// No watch has ended, so only the auth check can detect the rejection.
	f.eventually("the problem is reported", func() bool {
		return strings.Contains(f.reportedProblem(), "rejected the account's credentials (401 Unauthorized)")
	})
	status := f.cluster.Status()
	if !status.CredentialsRejected || !strings.Contains(status.Problem, "update the credentials in ") ||
		strings.Contains(status.Problem+f.logs.String(), "s3cret") ||
		strings.Contains(status.Problem, "is not responding") {
		t.Errorf("%+v", status)
	}
	f.useToken(access, access.RESTConfig.BearerToken)
	f.eventually("the problem is cleared", func() bool { return f.reportedProblem() == "" && !f.cluster.Status().CredentialsRejected })
}

func TestUpdateCredentials_ClearsRejection(t *testing.T) {
	t.Parallel()
	f, _, access := newFakeKubeFixture(t)
	f.cluster.timing.authCheckDelay, f.cluster.timing.maxAuthCheckDelay = time.Hour, time.Hour
	f.run()
	f.eventually("the kinds are live", func() bool { return f.sink.isLive("configMap", "pod") })
	f.useToken(access, "revoked")
	f.eventually("the credentials are rejected", func() bool { return f.cluster.Status().CredentialsRejected })
	f.useToken(access, access.RESTConfig.BearerToken)
	if status := f.cluster.Status(); status.CredentialsRejected || status.Problem != "" {
		t.Fatalf("valid credentials still have the previous problem: %s", status.Problem)
	}
	f.useToken(access, "wrong")
	f.eventually("the next credentials are checked immediately", func() bool { return f.cluster.Status().CredentialsRejected })
}

// blockingTransport signals the arrival of each auth check request and blocks it until the test lets it proceed.
type blockingTransport struct {
	next             http.RoundTripper
	arrived, proceed chan struct{}
}

func (h blockingTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	if r.Context().Value(authCheckKey{}) != nil {
		h.arrived <- struct{}{}
		select {
		case <-h.proceed:
		case <-r.Context().Done():
		}
	}
	return h.next.RoundTrip(r)
}

func TestAuthCheck_IgnoresResultForPreviousCredentials(t *testing.T) {
	t.Parallel()
	f, _, access := newFakeKubeFixture(t)
	f.run()
	f.eventually("the kinds are live", func() bool { return f.sink.isLive("configMap", "pod") })
	arrived, proceed := make(chan struct{}, 10), make(chan struct{})
	slow, copied := *access, *access.RESTConfig
	copied.Wrap(func(next http.RoundTripper) http.RoundTripper { return blockingTransport{next, arrived, proceed} })
	slow.RESTConfig = &copied
	f.useToken(&slow, "revoked")
	f.eventually("the previous credentials are being checked", func() bool { return len(arrived) == 1 })
	f.useToken(&slow, access.RESTConfig.BearerToken)
	proceed <- struct{}{}
	f.eventually("the current credentials are being checked", func() bool { return len(arrived) == 2 })
	if status := f.cluster.Status(); status.CredentialsRejected || strings.Contains(f.logs.String(), "API server rejected the account's credentials") {
		t.Errorf("%s\n%s", status.Problem, f.logs)
	}
}

func TestAuthCheck_ReportsRejectionAtStartup(t *testing.T) {
	t.Parallel()
	f, _, access := newFakeKubeFixture(t)
	f.useToken(access, "wrong")
	f.run()
	f.eventually("the problem is reported", func() bool { return strings.Contains(f.reportedProblem(), "401 Unauthorized") })
	if problem := f.reportedProblem(); strings.Contains(problem, "is not responding") {
		t.Error(problem)
	}
	if code := f.cluster.infoCollector.snapshot().GetProblemCode(); code != "Unauthorized" {
		t.Errorf("got the problem code %q", code)
	}
	f.useToken(access, access.RESTConfig.BearerToken)
	f.eventually("the kinds are live and nothing is wrong", func() bool {
		return f.sink.isLive("configMap", "pod") &&
			f.reportedProblem() == ""
	})
}

func TestAuthCheck_ReportsAllKindsForbidden(t *testing.T) {
	t.Parallel()
	f, fake, _ := newFakeKubeFixture(t)
	f.run()
	f.eventually("the kinds are live", func() bool { return f.sink.isLive("configMap", "pod") })
	// One missing permission is not an account problem.
	clearFault := fake.Fault(fakekube.Fault{Resource: "configmaps", Status: http.StatusForbidden})
	f.sendRequest()
	// Other kinds may still be starting, which makes a check inconclusive.
	f.eventually("a check finds no problem", func() bool {
		problem, err := f.cluster.checkCredentials(t.Context())
		if problem.code != "" {
			t.Fatalf("the check found %q, want no problem", problem.message)
		}
		return err == nil
	})
	if problem := f.reportedProblem(); problem != "" {
		t.Errorf("the account reports %q, want no problem", problem)
	}
	clearFault()
	clearFault = fake.Fault(fakekube.Fault{Status: http.StatusForbidden})
	f.sendRequest()
	f.eventually("the problem is reported", func() bool { return strings.Contains(f.reportedProblem(), "now denies access to every cached kind") })
	clearFault()
	f.eventually("the problem is cleared", func() bool { return f.reportedProblem() == "" })
}

// sendRequest sends a request as an operation would.
func (f *fixture) sendRequest() {
	f.t.Helper()
	request, err := http.NewRequestWithContext(context.Background(), http.MethodGet,
		f.cluster.Server()+"/api/v1/namespaces/default/configmaps", nil)
	if err != nil {
		f.t.Fatal(err)
	}
	response, err := f.cluster.connection.transports.RoundTrip(request)
	if err != nil {
		f.t.Fatal(err)
	}
	_ = response.Body.Close()
}

func TestSetConfigProblem_ReportsToBridge(t *testing.T) {
	t.Parallel()
	f, _, _ := newFakeKubeFixture(t)
	f.run()
	f.cluster.SetConfigProblem(reasoncode.InvalidConfiguration, "kubeconfigFile /k: not a valid kubeconfig: line 8")
	f.eventually("the problem is reported", func() bool {
		return strings.Contains(f.reportedProblem(), "the account keeps its previous settings because the new configuration cannot be used: kubeconfigFile /k")
	})
	if s := f.cluster.Status(); s.Problem != "" {
		t.Errorf("Status().Problem = %q, want no problem", s.Problem)
	}
	f.cluster.SetConfigProblem("", "")
	f.eventually("the problem is cleared", func() bool { return f.reportedProblem() == "" })
}

// In polling mode, the only watches are those of namespaces and CRDs, which a Role cannot grant.
func TestAuthCheck_AcceptsAccountThatCachesNoKind(t *testing.T) {
	t.Parallel()
	f, m := newFaultFixture(t)
	f.cluster.SetCachePolicy(&linkv1.CachePolicy{Kinds: []string{"pod"}, OmitKinds: []string{"pod"}})
	m.rejectPaths(func(path string) bool {
		return strings.HasSuffix(path, "/customresourcedefinitions") || strings.HasSuffix(path, "/namespaces")
	}, http.StatusForbidden, `{"kind":"Status","apiVersion":"v1","status":"Failure","reason":"Forbidden","code":403}`)
	f.run()
	f.eventually("all watches are forbidden", func() bool {
		kinds := f.cluster.Status().Kinds
		return len(kinds) > 0 && !slices.ContainsFunc(kinds, func(k KindStatus) bool { return k.State != "forbidden" })
	})
	if problem, err := f.cluster.checkCredentials(t.Context()); problem.code != "" || err != nil {
		t.Errorf("got the problem %q and the error %v", problem, err)
	}
}

func TestUnauthorizedMessage_NamesExpiryAndFix(t *testing.T) {
	t.Parallel()
	const rejected = "API server prod rejected the account's credentials (401 Unauthorized)"
	expired := "e30." + base64.RawURLEncoding.EncodeToString([]byte(`{"exp":60}`)) + ".signature"
	for _, c := range []struct{ token, hint, want string }{
		{"opaque", "", rejected},
		{"opaque", "update the file", rejected + "; update the file"},
		{expired, "update the file", rejected + ": the token expired at 1970-01-01T00:01:00Z; update the file"},
	} {
		access := &credentials.ClusterAccess{RESTConfig: &rest.Config{BearerToken: c.token}, RejectionHint: c.hint}
		transport := &credentialedTransport{server: "prod", access: access}
		if got := transport.unauthorizedMessage(time.Unix(61, 0)); got != c.want {
			t.Errorf("got %q, want %q", got, c.want)
		}
	}
}

func TestAuthCheck_ReportsDenialOnlyAfterKindIsForbidden(t *testing.T) {
	t.Parallel()
	for want, namespaces := range map[reasoncode.Code][]string{
		reasoncode.Forbidden: nil, reasoncode.NamespaceForbidden: {"default"},
	} {
		f, _, proxy := newProxiedFakeFixture(t, namespaces...)
		if problem, err := f.cluster.checkCredentials(t.Context()); problem.code != "" || err != nil {
			t.Errorf("before discovery: got %v and %v", problem, err)
		}

		w := f.newKindWatch("cm")
		w.state.setProbeTarget(w.mapping, w.namespaces)
		w.state.setLastSyncedListWatcher(&listWatcher{})
		proxy.failPaths(http.StatusForbidden, "/configmaps")
		if problem, err := f.cluster.checkCredentials(t.Context()); problem.code != want || err != nil {
			t.Errorf("got %v and %v, want %s", problem, err, want)
		}
	}
}

// A conclusive result would clear or replace the account's problem.
func TestAuthCheck_IsInconclusiveIfRequestFails(t *testing.T) {
	t.Parallel()
	f, _, proxy := newProxiedFakeFixture(t, "default")
	f.runUntilLive()
	for _, path := range []string{"/api", "/configmaps"} {
		proxy.failPaths(http.StatusInternalServerError, path)
		if problem, err := f.cluster.checkCredentials(t.Context()); err == nil {
			t.Errorf("%s fails: got %v and no error", path, problem)
		}
	}
}
