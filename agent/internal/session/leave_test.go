package session

import (
	"context"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/fairlead/fairlead/internal/testing/must"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

func leaving(address string) Config {
	return Config{Address: address, Plaintext: true, NoProxy: true, Token: func() (string, error) {
		return "flt_of_the_test", nil
	},
		Backoff: Backoff{Reconnect: time.Millisecond, Base: time.Millisecond, Max: 5 * time.Millisecond, Multiplier: 2},
		Agent:   &linkv1.Agent{Instance: "instance", Name: "agent"}, Log: slog.New(slog.DiscardHandler)}
}

func removed(account, refusal string) *linkv1.SessionDown {
	return &linkv1.SessionDown{Frame: &linkv1.SessionDown_Verdict{Verdict: &linkv1.AccountVerdict{Account: account,
		Accepted: refusal == "", Reason: refusal, Removed: true}}}
}

func TestLeaveAsksAgainUntilABridgeHasAnsweredForEachAccount(t *testing.T) {
	b := newBridge(t)
	left := make(chan map[string]string, 1)
	go func() {
		stay, err := Leave(t.Context(), leaving(b.address), []string{"a", "b"})
		if err != nil {
			t.Error(err)
		}
		left <- stay
	}()

	p := b.session()
	p.welcome(1)
	if said := p.accounts().GetRemoved(); !cmp.Equal(said, []string{"a", "b"}) {
		t.Error("removed accounts:", said)
	}
	p.say(removed("a", ""))
	p.close(linkv1.Close_CODE_RETRY, "the database is away")

	p = b.session()
	p.welcome(1)
	if said := p.accounts().GetRemoved(); !cmp.Equal(said, []string{"b"}) {
		t.Error("removed accounts on retry:", said)
	}
	p.say(removed("b", "this agent's identity does not allow the account"))
	if diff := cmp.Diff(map[string]string{"b": "this agent's identity does not allow the account"},
		must.Receive(t, patience, "Leave to return", left)); diff != "" {
		t.Error(diff)
	}
}

func TestLeaveThatNobodyAnswersSaysWhy(t *testing.T) {
	b := newBridge(t)
	b.token = "another"
	ctx, cancel := context.WithTimeout(t.Context(), 200*time.Millisecond)
	defer cancel()
	_, err := Leave(ctx, leaving(b.address), []string{"a"})
	if err == nil || !strings.Contains(err.Error(), "1 of 1 accounts were not removed from Clouddriver: ") {
		t.Error(err)
	}
}
