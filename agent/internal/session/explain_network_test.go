package session

import (
	"context"
	"errors"
	"io"
	"net"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/fairlead/fairlead/internal/testing/fakeproxy"
	"github.com/fairlead/fairlead/internal/testing/must"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
	"github.com/fairlead/fairlead/proto/link"
)

func TestStreamActivity_TellsIdleTimeoutFromDurationLimit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		reset := status.Error(codes.Internal, "stream terminated by RST_STREAM with error code: NO_ERROR")
		idle, busy := newStreamActivity("operations"), newStreamActivity("session")
		time.Sleep(55 * time.Second)
		idle.recordSent()
		busy.recordSent()
		busy.recordReceived()
		time.Sleep(5 * time.Second)
		for activity, want := range map[*streamActivity]string{
			idle: "the operations stream was cut after 1m0s, idle for 1m0s",
			busy: "the session stream was cut after 1m0s, idle for 5s",
		} {
			if got := activity.explainInterruption(reset); !strings.HasPrefix(got, want) {
				t.Errorf("got %q, want %q", got, want)
			}
		}
		for _, err := range []error{io.EOF, status.Error(codes.Unavailable, "the session is over")} {
			if got := busy.explainInterruption(err); got != "" {
				t.Errorf("the bridge's own %v is blamed on the network: %s", err, got)
			}
		}
	})
}

func TestSession_ExplainsConnectionThatBalancerCloses(t *testing.T) {
	b, accepted := newFakeBridge(t), make(chan net.Conn, 1)
	balancer := fakeproxy.Serve(t, func(conn net.Conn) {
		bridge, err := (&net.Dialer{}).DialContext(t.Context(), "tcp", b.address)
		if err != nil {
			t.Error(err)
			return
		}
		defer bridge.Close()
		accepted <- conn
		go func() { _, _ = io.Copy(conn, bridge) }()
		_, _ = io.Copy(bridge, conn)
	})
	a := startAgent(t, balancer, func(cfg *Config, _ *fakeBackend) {
		cfg.Backoff.BaseDelay, cfg.Backoff.MaxDelay, cfg.Backoff.MaxReconnectDelay = time.Hour, time.Hour, time.Hour
	})
	session := b.nextSession()
	session.sendWelcome(1 << 20)
	must.Receive(t, waitTimeout, "the operations stream", session.operations)
	must.NoError(t, (<-accepted).Close())
	a.expectProblem("the connection to the bridge was lost after", "maximum connection age")
}

func TestFailStream_ReportsCutStreamInAnyOrder(t *testing.T) {
	cut := status.Error(codes.Internal, "stream terminated by RST_STREAM with error code: INTERNAL_ERROR")
	ended := status.Error(codes.Unavailable, "the session has ended")
	for _, c := range []struct {
		errs []error
		want string
	}{
		{[]error{cut, ended, io.EOF}, "stream was cut"},
		{[]error{ended, io.EOF, cut}, "stream was cut"},
		{[]error{io.EOF, cut, ended}, "stream was cut"},
		{[]error{status.Error(codes.Unauthenticated, "revoked"), cut}, "revoked"},
	} {
		conn := &connection{cancel: func() {}}
		for _, err := range c.errs {
			conn.failStream(newStreamActivity("inventory"), err)
		}
		if got := conn.failureReason(); !strings.Contains(got, c.want) {
			t.Errorf("%v: %s", c.errs, got)
		}
	}
}

func TestResult_ExplainsSilence(t *testing.T) {
	for accepted, want := range map[bool]string{false: "buffers the stream", true: "idle timeout"} {
		c := &connection{accepted: accepted, closing: true,
			disconnectAction: link.Disconnect{Code: linkv1.Close_CODE_SILENCE, Reason: "no data"}}
		if got := c.result(t.Context()).reason; !strings.HasPrefix(got, "no data; ") || !strings.Contains(got, want) {
			t.Errorf("accepted %t: %s", accepted, got)
		}
	}
}

func TestExplainError_NetworkStatus(t *testing.T) {
	for want, err := range map[string]error{
		"set HTTPS_PROXY": status.Error(codes.DeadlineExceeded,
			"context deadline exceeded while waiting for connections to become ready"),
		"buffers the stream":    status.FromContextError(context.DeadlineExceeded).Err(),
		"has no route":          status.Error(codes.Unimplemented, ""),
		"cannot reach a bridge": status.Error(codes.Unavailable, "no healthy upstream"),
		"unchanged":             errors.New("unchanged"),
	} {
		if got := explainError(err); !strings.Contains(got, want) {
			t.Errorf("%v: got %q, want %q", err, got, want)
		}
	}
}

func TestHandleAuthError_BlamesCertificateOnlyIfBridgeRejectsIt(t *testing.T) {
	for message, want := range map[string]bool{
		"the token was revoked": true,
		"unexpected HTTP status code received from server: 403 (Forbidden); transport: …": false,
	} {
		if got := new(Session).handleAuthError(status.Error(codes.PermissionDenied, message)); got != want {
			t.Errorf("%s: got %t", message, got)
		}
	}
}
