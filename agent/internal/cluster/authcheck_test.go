package cluster

import (
	"context"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/fairlead/fairlead/agent/internal/config"
	"github.com/fairlead/fairlead/agent/internal/credentials"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
	"github.com/fairlead/fairlead/testenv/fakekube"
)

// newFakeKubeFixture returns a fixture on a fake API server that supports fault injection, and valid credentials for
// the server.
func newFakeKubeFixture(t *testing.T) (*fixture, *fakekube.Cluster, *credentials.Access) {
	t.Helper()
	fake := fakekube.Start(t).Add("c")
	if err := fake.Put("configmaps", "default", "c", []byte(`{"data":{}}`)); err != nil {
		t.Fatal(err)
	}
	kubeconfig, err := fake.Kubeconfig()
	if err != nil {
		t.Fatal(err)
	}
	file := filepath.Join(t.TempDir(), "kubeconfig")
	if err := os.WriteFile(file, kubeconfig, 0o600); err != nil {
		t.Fatal(err)
	}
	b := newFixture(t, file, nil)
	b.cluster.SetCachePolicy(&linkv1.CachePolicy{Kinds: []string{"cm", "pod"}})
	access, err := loadAccess(config.Account{KubeconfigFile: file})
	if err != nil {
		t.Fatal(err)
	}
	return b, fake, access
}

// reportedProblem returns the problem in the last facts that the sink received.
func (b *fixture) reportedProblem() (problem string) {
	b.sink.withLock(func() { problem = b.sink.facts.GetProblem() })
	return problem
}

func (b *fixture) useToken(access *credentials.Access, token string) {
	b.t.Helper()
	other := *access
	copied := *access.Config
	copied.BearerToken, other.Config = token, &copied
	if err := b.cluster.UpdateCredentials(&other); err != nil {
		b.t.Fatal(err)
	}
}

func TestAuthCheck_ReportsRejectedCredentials(t *testing.T) {
	b, _, access := newFakeKubeFixture(t)
	b.run()
	b.eventually("the kinds are live", func() bool { return b.sink.isLive("configMap", "pod") })
	b.useToken(access, "wrong-s3cret")
	// No watch has ended, so only the auth check can detect the rejection.
	b.eventually("the problem is reported", func() bool {
		return strings.Contains(b.reportedProblem(), "rejected the account's credentials (401 Unauthorized)")
	})
	status := b.cluster.Status()
	if !status.Refused || !strings.Contains(status.Problem, "update the credentials in ") ||
		strings.Contains(status.Problem+b.logs.String(), "s3cret") ||
		strings.Contains(status.Problem, "is not responding") {
		t.Errorf("%+v", status)
	}
	b.useToken(access, access.Config.BearerToken)
	b.eventually("the problem is cleared", func() bool { return b.reportedProblem() == "" && !b.cluster.Status().Refused })
}

func TestUpdateCredentials_ClearsRejection(t *testing.T) {
	b, _, access := newFakeKubeFixture(t)
	b.cluster.timing.authCheckDelay, b.cluster.timing.maxAuthCheckDelay = time.Hour, time.Hour
	b.run()
	b.eventually("the kinds are live", func() bool { return b.sink.isLive("configMap", "pod") })
	b.useToken(access, "revoked")
	b.eventually("the credentials are rejected", func() bool { return b.cluster.Status().Refused })
	b.useToken(access, access.Config.BearerToken)
	if status := b.cluster.Status(); status.Refused || status.Problem != "" {
		t.Fatalf("valid credentials still have the previous problem: %s", status.Problem)
	}
	b.useToken(access, "wrong")
	b.eventually("the next credentials are checked immediately", func() bool { return b.cluster.Status().Refused })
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
	b, _, access := newFakeKubeFixture(t)
	b.run()
	b.eventually("the kinds are live", func() bool { return b.sink.isLive("configMap", "pod") })
	arrived, proceed := make(chan struct{}, 10), make(chan struct{})
	slow, copied := *access, *access.Config
	copied.Wrap(func(next http.RoundTripper) http.RoundTripper { return blockingTransport{next, arrived, proceed} })
	slow.Config = &copied
	b.useToken(&slow, "revoked")
	b.eventually("the previous credentials are being checked", func() bool { return len(arrived) == 1 })
	b.useToken(&slow, access.Config.BearerToken)
	proceed <- struct{}{}
	b.eventually("the current credentials are being checked", func() bool { return len(arrived) == 2 })
	if status := b.cluster.Status(); status.Refused || strings.Contains(b.logs.String(), "API server rejected the account's credentials") {
		t.Errorf("%s\n%s", status.Problem, b.logs)
	}
}

func TestAuthCheck_ReportsRejectionAtStartup(t *testing.T) {
	b, _, access := newFakeKubeFixture(t)
	b.useToken(access, "wrong")
	b.run()
	b.eventually("the problem is reported", func() bool { return strings.Contains(b.reportedProblem(), "401 Unauthorized") })
	if problem := b.reportedProblem(); strings.Contains(problem, "is not responding") {
		t.Error(problem)
	}
	b.useToken(access, access.Config.BearerToken)
	b.eventually("the kinds are live and nothing is wrong", func() bool {
		return b.sink.isLive("configMap", "pod") &&
			b.reportedProblem() == ""
	})
}

func TestAuthCheck_ReportsAllKindsForbidden(t *testing.T) {
	b, fake, _ := newFakeKubeFixture(t)
	b.run()
	b.eventually("the kinds are live", func() bool { return b.sink.isLive("configMap", "pod") })
	// One missing permission is not an account problem.
	clearFault := fake.Fault(fakekube.Fault{Resource: "configmaps", Status: http.StatusForbidden})
	b.sendRequest()
	if _, err := b.cluster.checkCredentials(t.Context()); err != nil || b.reportedProblem() != "" {
		t.Errorf("%v %s", err, b.reportedProblem())
	}
	clearFault()
	clearFault = fake.Fault(fakekube.Fault{Status: http.StatusForbidden})
	b.sendRequest()
	b.eventually("the problem is reported", func() bool { return strings.Contains(b.reportedProblem(), "now denies access to every cached kind") })
	clearFault()
	b.eventually("the problem is cleared", func() bool { return b.reportedProblem() == "" })
}

// sendRequest sends a request as an operation would.
func (b *fixture) sendRequest() {
	b.t.Helper()
	request, err := http.NewRequestWithContext(context.Background(), http.MethodGet,
		b.cluster.Server()+"/api/v1/namespaces/default/configmaps", nil)
	if err != nil {
		b.t.Fatal(err)
	}
	response, err := b.cluster.connection.routes.RoundTrip(request)
	if err != nil {
		b.t.Fatal(err)
	}
	_ = response.Body.Close()
}

func TestSetConfigProblem_ReportsToBridge(t *testing.T) {
	b, _, _ := newFakeKubeFixture(t)
	b.run()
	b.cluster.SetConfigProblem("kubeconfigFile /k: not a valid kubeconfig: line 8")
	b.eventually("the problem is reported", func() bool {
		return strings.Contains(b.reportedProblem(), "the account keeps its previous settings because the new configuration cannot be used: kubeconfigFile /k")
	})
	if s := b.cluster.Status(); s.Problem != "" {
		t.Errorf("Status().Problem = %q, want no problem", s.Problem)
	}
	b.cluster.SetConfigProblem("")
	b.eventually("the problem is cleared", func() bool { return b.reportedProblem() == "" })
}
