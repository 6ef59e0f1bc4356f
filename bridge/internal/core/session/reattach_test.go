package session_test

import (
	"context"
	"log/slog"
	"sync"
	"testing"

	"github.com/fairlead/fairlead/bridge/internal/core/cache"
	"github.com/fairlead/fairlead/bridge/internal/core/session"
	"github.com/fairlead/fairlead/bridge/internal/core/store/storetest"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// slowDetachLog blocks the notifier at the log line of a detach, until resumed is closed.
type slowDetachLog struct {
	slog.Handler

	resumed chan struct{}
}

func (h slowDetachLog) WithAttrs([]slog.Attr) slog.Handler { return h }

func (h slowDetachLog) Handle(ctx context.Context, r slog.Record) error {
	if r.Message == "account detached" {
		<-h.resumed
	}
	return h.Handler.Handle(ctx, r)
}

// An agent restarts an account by withdrawing it and declaring it again.
func TestReattach_SurvivesLateDetachEvent(t *testing.T) {
	t.Parallel()
	resumed := make(chan struct{})
	resume := sync.OnceFunc(func() { close(resumed) })
	defer resume()
	w := newFixtureWith(t, storetest.Migrated(t), "b", cache.Options{},
		func(c *session.Config) { c.Log = slog.New(slowDetachLog{c.Log.Handler(), resumed}) })
	a := w.connect("agent", "a")
	a.awaitAttached("a")
	for _, list := range [][]*linkv1.Account{nil, {{Name: "a"}}} {
		a.mustSend(&linkv1.SessionUp{Frame: &linkv1.SessionUp_Accounts{Accounts: &linkv1.Accounts{Accounts: list}}})
	}
	a.awaitFrame("the second attach", func(f *linkv1.SessionDown) bool { return f.GetAttached().GetEpoch() == 2 })
	a.mustSend(&linkv1.SessionUp{Frame: &linkv1.SessionUp_Compared{Compared: &linkv1.Compared{Account: "a", Epoch: 2,
		Agreed: []*linkv1.Group{{Type: "pod"}}}}})
	isCached := func() bool { synced, _ := w.service.KindStatus("a"); return len(synced) > 0 }
	w.waitFor("the pods are in sync", isCached)
	resume()
	w.waitFor("the notifier has caught up", func() bool { return w.log.Contains("account=a epoch=2 continues") })
	if !isCached() {
		t.Error("the bridge no longer knows which session caches the account")
	}
}
