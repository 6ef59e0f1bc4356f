package session

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/fairlead/fairlead/internal/testing/must"
	"github.com/fairlead/fairlead/internal/testing/unreachable"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

func leaveConfig(address string) Config {
	return Config{Address: address, Plaintext: true, NoProxy: true, EnrollmentToken: func() (string, error) {
		return "flt_of_the_test", nil
	},
		Backoff: Backoff{MaxReconnectDelay: time.Millisecond, BaseDelay: time.Millisecond,
			MaxDelay: 5 * time.Millisecond, Multiplier: 2},
		AgentInfo: &linkv1.Agent{Instance: "instance", Name: "agent"}, Log: slog.New(slog.DiscardHandler)}
}

func removalVerdict(account, reason string) *linkv1.SessionDown {
	return &linkv1.SessionDown{Frame: &linkv1.SessionDown_Verdict{Verdict: &linkv1.AccountVerdict{Account: account,
		Accepted: reason == "", Reason: reason, Removed: true}}}
}

func TestLeave_RetriesUntilAllAccountsAreConfirmed(t *testing.T) {
	b := newFakeBridge(t)
	result := make(chan map[string]string, 1)
	go func() {
		notRemoved, err := Leave(t.Context(), leaveConfig(b.address), []string{"a", "b"})
		if err != nil {
			t.Error(err)
		}
		result <- notRemoved
	}()

	p := b.nextSession()
	p.sendWelcome(1)
	if got := p.receiveAccounts().GetRemoved(); !cmp.Equal(got, []string{"a", "b"}) {
		t.Error("removed accounts:", got)
	}
	p.send(removalVerdict("a", ""), removalVerdict("unrequested", "it belongs to another agent"))
	p.sendClose(linkv1.Close_CODE_RETRY, "the database is away")

	p = b.nextSession()
	p.sendWelcome(1)
	if got := p.receiveAccounts().GetRemoved(); !cmp.Equal(got, []string{"b"}) {
		t.Error("removed accounts on retry:", got)
	}
	p.send(removalVerdict("b", "this agent's identity does not allow the account"))
	must.ReceiveFirst(t, waitTimeout, "goodbye", p.up, func(f *linkv1.SessionUp) bool { return f.GetGoodbye() != nil })
	p.end()
	if diff := cmp.Diff(map[string]string{"b": "this agent's identity does not allow the account"},
		must.Receive(t, waitTimeout, "Leave to return", result)); diff != "" {
		t.Error(diff)
	}
}

func TestLeave_ReportsReasonOnTimeout(t *testing.T) {
	b := newFakeBridge(t)
	b.token = "another"
	ctx, cancel := context.WithTimeout(t.Context(), 200*time.Millisecond)
	defer cancel()
	_, err := Leave(ctx, leaveConfig(b.address), []string{"a"})
	if err == nil || !strings.Contains(err.Error(), "1 of 1 accounts were not removed from Clouddriver: ") {
		t.Error(err)
	}
}

func TestDisconnectGracefully_TimesOutIfSessionStaysOpen(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, err := New(leaveConfig("127.0.0.1:1"), nil) // The session never runs, so it does not connect.
		must.NoError(t, err)

		start := time.Now()
		s.disconnectGracefully(make(chan struct{}))
		if waited := time.Since(start); waited != shutdownTimeout {
			t.Errorf("waited %s, want %s", waited, shutdownTimeout)
		}
	})
}

func TestLeave_FailsWithInvalidAddress(t *testing.T) {
	cfg := leaveConfig(unreachable.Host) // The port is missing.
	cfg.Plaintext = false

	_, err := Leave(t.Context(), cfg, []string{"a"})
	if addressErr := new(net.AddrError); !errors.As(err, &addressErr) {
		t.Errorf("got %v", err)
	}
}
