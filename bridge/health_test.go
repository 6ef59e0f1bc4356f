package bridge_test

import (
	"crypto/tls"
	"os"
	"path/filepath"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
	healthv1 "google.golang.org/grpc/health/grpc_health_v1"
	"k8s.io/client-go/util/cert"

	"github.com/fairlead/fairlead/bridge/internal/bridgetest"
	"github.com/fairlead/fairlead/bridge/internal/core/store/storetest"
	"github.com/fairlead/fairlead/internal/testing/must"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

func TestHealth_NeedsNoClientCertificateAndReportsShutdown(t *testing.T) {
	t.Parallel()
	config := bridgetest.NewConfig(t, storetest.Migrated(t).DSN)
	ca, _, err := cert.GenerateSelfSignedCertKey("agents", nil, nil)
	must.NoError(t, err)
	config.Agents.TLS.ClientCAFile = filepath.Join(t.TempDir(), "ca.crt")
	must.NoError(t, os.WriteFile(config.Agents.TLS.ClientCAFile, ca, 0o600))
	b := bridgetest.Run(t, config)
	b.WaitForReady()
	// The agent keeps the bridge draining until the test has seen the status.
	agent := b.ConnectAgent(bridgetest.NewHello("agent"))
	agent.WaitForFrame("the welcome", func(f *linkv1.SessionDown) bool { return f.GetWelcome() != nil })

	conn, err := grpc.NewClient(config.Agents.Address,
		grpc.WithTransportCredentials(credentials.NewTLS(&tls.Config{InsecureSkipVerify: true})))
	must.NoError(t, err)
	defer func() { _ = conn.Close() }()
	watch, err := healthv1.NewHealthClient(conn).Watch(must.Context(t, time.Minute), &healthv1.HealthCheckRequest{})
	must.NoError(t, err)
	expect := func(want healthv1.HealthCheckResponse_ServingStatus) {
		t.Helper()
		if got, err := watch.Recv(); err != nil || got.GetStatus() != want {
			t.Fatalf("got %v, %v; want %s", got, err, want)
		}
	}
	expect(healthv1.HealthCheckResponse_SERVING)
	stopped := make(chan error, 1)
	go func() { stopped <- b.Stop() }()
	expect(healthv1.HealthCheckResponse_NOT_SERVING)

	agent.Send(&linkv1.SessionUp{Frame: &linkv1.SessionUp_Goodbye{Goodbye: &linkv1.Goodbye{}}})
	// The Watch call is still open, and must not keep the bridge running.
	must.NoError(t, <-stopped)
}
