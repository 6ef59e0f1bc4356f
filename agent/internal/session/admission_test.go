package session

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"github.com/fairlead/fairlead/internal/testing/must"
)

func TestAdmit_FullOutboxDoesNotBlockOtherAccounts(t *testing.T) {
	b := newFakeBridge(t)
	a := startAgent(t, b.address, nil)
	busy := watchPods(t, a).(*accountSink)
	p := b.nextSession()
	p.sendWelcome(1 << 20)
	p.sendAttached(1)
	ackUntil(t, must.Receive(t, waitTimeout, "the inventory stream", p.inventory), "the digest", isDigestOf("pod"))
	ctx, cancel := context.WithTimeout(t.Context(), waitTimeout)
	defer cancel()
	// An admitted caller holds a slot, so it must not wait even if it fills the outbox.
	must.NoError(t, busy.Admit(ctx, func(ctx context.Context) {
		for i := range 20 {
			must.NoError(t, busy.Put(ctx, newPod(fmt.Sprint("p", i), strings.Repeat("x", 300<<10))))
		}
	}))
	done := make(chan error, maxAdmittedResources)
	for range maxAdmittedResources {
		waiter := &accountSink{session: busy.session, name: busy.name}
		go func() { done <- waiter.Admit(ctx, func(context.Context) {}) }()
	}
	must.Eventually(t, waitTimeout, "the busy account's watches wait", func() bool {
		a.mu.Lock()
		defer a.mu.Unlock()
		return len(a.blockedAccounts) == maxAdmittedResources
	})
	quiet := &accountSink{session: busy.session, name: "quiet"}
	must.NoError(t, quiet.Admit(ctx, func(context.Context) {}))
	cancel()
	for range maxAdmittedResources {
		if must.Receive(t, waitTimeout, "Admit to return", done) == nil {
			t.Error("a resource was admitted to a full outbox")
		}
	}
}
