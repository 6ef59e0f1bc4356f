package session

import (
	"context"
	"crypto/tls"
	"errors"
	"net"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials"
	healthv1 "google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/peer"
	"google.golang.org/grpc/status"

	"github.com/fairlead/fairlead/bridge/internal/core/accounts"
	"github.com/fairlead/fairlead/bridge/internal/core/identity"
	"github.com/fairlead/fairlead/bridge/internal/core/session/admission"
	"github.com/fairlead/fairlead/bridge/internal/core/session/directory"
	"github.com/fairlead/fairlead/internal/testing/logbuffer"
	"github.com/fairlead/fairlead/internal/testing/must"
	"github.com/fairlead/fairlead/proto/compress"
)

// serveHealth serves the agents' port with its real TLS settings, and returns a client without credentials. The test
// fails if the service logs anything.
func serveHealth(t *testing.T) (*Service, healthv1.HealthClient) {
	log, certificate := &logbuffer.Buffer{}, newSelfSignedCertificate(t)
	s := New(Config{Accounts: accounts.New(accounts.Options{}), Directory: directory.New(directory.Options{}),
		MaxSessions: 1, Log: log.Logger()})
	listener, err := (&net.ListenConfig{}).Listen(t.Context(), "tcp", "127.0.0.1:0")
	must.NoError(t, err)
	server := grpc.NewServer(grpc.WaitForHandlers(true),
		grpc.Creds(s.TransportCredentials(identity.AgentTLSConfig(func() (*tls.Certificate, error) {
			return certificate, nil
		}))))
	s.Register(server)
	var serving sync.WaitGroup
	serving.Go(func() { _ = server.Serve(s.WrapListener(listener)) }) // Serve fails if Stop is called first.
	conn, err := grpc.NewClient(listener.Addr().String(),
		grpc.WithTransportCredentials(credentials.NewTLS(&tls.Config{InsecureSkipVerify: true})))
	must.NoError(t, err)
	t.Cleanup(func() {
		server.Stop()
		serving.Wait()
		must.NoError(t, conn.Close())
		if log.String() != "" {
			t.Errorf("health checks were logged:\n%s", log)
		}
	})
	return s, healthv1.NewHealthClient(conn)
}

func TestHealth_ReportsWhetherSessionsAreAccepted(t *testing.T) {
	s, client := serveHealth(t)
	ctx := must.Context(t, time.Minute)
	watch, err := client.Watch(ctx, &healthv1.HealthCheckRequest{})
	must.NoError(t, err)
	sess := &session{service: s, secret: "secret"}
	for _, step := range []struct {
		name string
		do   func()
		want healthv1.HealthCheckResponse_ServingStatus
	}{
		{"starting", func() {}, healthv1.HealthCheckResponse_NOT_SERVING},
		{"ready", s.SetReady, healthv1.HealthCheckResponse_SERVING},
		{"full", func() {
			must.NoError(t, s.addSession(sess))
			if err := sess.ticket.Admit(ctx, admission.NewDeclaration(sess.identity, nil)); err != nil {
				t.Fatal(err)
			}
		}, healthv1.HealthCheckResponse_NOT_SERVING},
		{"no longer full", func() { s.removeSession(sess) }, healthv1.HealthCheckResponse_SERVING},
		// The drain must return although the Watch call is open.
		{"draining", func() { s.Drain(t.Context(), "test"); s.SetReady() }, healthv1.HealthCheckResponse_NOT_SERVING},
	} {
		step.do()
		if got, err := watch.Recv(); err != nil || got.GetStatus() != step.want {
			t.Fatalf("%s: Watch returned %v, %v; want %s", step.name, got, err, step.want)
		}
		for _, service := range []string{"", "fairlead.agent.v1.AgentService"} {
			got, err := client.Check(ctx, &healthv1.HealthCheckRequest{Service: service})
			if err != nil || got.GetStatus() != step.want {
				t.Errorf("%s: Check(%q) returned %v, %v; want %s", step.name, service, got, err, step.want)
			}
		}
	}
	s.unauthenticatedConns.mu.Lock()
	defer s.unauthenticatedConns.mu.Unlock()
	if agents, checkers := s.unauthenticatedConns.connsAwaitingAuth.Len(),
		s.unauthenticatedConns.healthCheckConns.Len(); agents != 0 || checkers != 1 {
		t.Errorf("%d unidentified agents and %d health checkers, want 0 and 1", agents, checkers)
	}
}

func TestHealth_RejectsOtherRequests(t *testing.T) {
	_, client := serveHealth(t)
	ctx, empty := must.Context(t, time.Minute), &healthv1.HealthCheckRequest{}
	expect := func(name string, err error, want codes.Code) {
		t.Helper()
		if status.Code(err) != want {
			t.Errorf("%s: got %v, want %s", name, err, want)
		}
	}
	_, err := client.List(ctx, &healthv1.HealthListRequest{})
	expect("List", err, codes.Unimplemented)
	_, err = client.Check(ctx, &healthv1.HealthCheckRequest{Service: "other"})
	expect("unknown service", err, codes.NotFound)
	_, err = client.Check(ctx, &healthv1.HealthCheckRequest{Service: strings.Repeat("x", maxServiceNameBytes+1)})
	expect("long name", err, codes.InvalidArgument)
	_, err = client.Check(ctx, empty, grpc.UseCompressor(compress.Name))
	expect("compressed Check", err, codes.Unimplemented)
	watch, err := client.Watch(ctx, empty, grpc.UseCompressor(compress.Name))
	if err == nil {
		_, err = watch.Recv()
	}
	expect("compressed Watch", err, codes.Unimplemented)
}

func TestHealth_ConnectionsHaveSeparateLimits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := connTracker{connsByRemoteAddr: map[string]*trackedConn{}}
		connect := func(port int) (*endlessConn, net.Conn, context.Context) {
			raw := &endlessConn{remoteAddr: net.TCPAddr{IP: net.IPv4(127, 0, 0, 1), Port: port}}
			return raw, s.track(raw), peer.NewContext(t.Context(), &peer.Peer{Addr: raw.RemoteAddr()})
		}
		read := func(conn net.Conn, n int) error {
			_, err := conn.Read(make([]byte, n))
			return err
		}
		oldest, _, ctx := connect(1)
		s.markHealthChecker(ctx)
		checker, checkerConn, checkerCtx := connect(2)
		must.NoError(t, read(checkerConn, 100))
		s.markHealthChecker(checkerCtx)
		noisy, noisyConn, ctx := connect(3)
		must.NoError(t, read(noisyConn, guaranteedReadBytes))
		s.markHealthChecker(ctx)
		time.Sleep(10 * authenticationTimeout)
		if checker.closed.Load() || !noisy.closed.Load() {
			t.Errorf("closed after the time limit: health checker %t, other connection %t; want false and true",
				checker.closed.Load(), noisy.closed.Load())
		}

		must.NoError(t, read(checkerConn, maxUnauthenticatedBytes))
		s.markHealthChecker(checkerCtx) // Another check must not renew the limit.
		start := time.Now()
		if err := read(checkerConn, 1); !errors.Is(err, errUnauthenticatedReadLimit) ||
			time.Since(start) != healthCloseDelay {
			t.Errorf("reading beyond the limit returned %v after %s", err, time.Since(start))
		}

		// A proxy can reuse the connection of a health check for an agent.
		agent, agentConn, agentCtx := connect(4)
		s.markHealthChecker(agentCtx)
		time.AfterFunc(healthCloseDelay/2, func() { s.markAuthenticated(agentCtx) })
		must.NoError(t, errors.Join(read(agentConn, maxUnauthenticatedBytes), read(agentConn, 1)))

		for port := range maxHealthConnections {
			_, _, ctx := connect(100 + port)
			s.markHealthChecker(ctx)
		}
		if !oldest.closed.Load() || agent.closed.Load() {
			t.Errorf("closed by a full pool: oldest health checker %t, agent %t; want true and false",
				oldest.closed.Load(), agent.closed.Load())
		}
		if s.healthCheckConns.Len() != maxHealthConnections || s.connsAwaitingAuth.Len() != 0 || s.bytesRead != 0 {
			t.Errorf("%d health checkers, %d unidentified connections and %d bytes are counted",
				s.healthCheckConns.Len(), s.connsAwaitingAuth.Len(), s.bytesRead)
		}
	})
}
