package cluster

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/fairlead/fairlead/agent/internal/config"
	"github.com/fairlead/fairlead/proto/cats"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
	"github.com/fairlead/fairlead/testenv/fakekube"
)

// turnstile is a Sink that takes no object before it is open, and counts those that wait: one of each listing.
type turnstile struct {
	open                chan struct{}
	waiting, most, live atomic.Int64
}

func (g *turnstile) Put(ctx context.Context, _ map[string]any) error {
	n := g.waiting.Add(1)
	defer g.waiting.Add(-1)
	for most := g.most.Load(); n > most && !g.most.CompareAndSwap(most, n); most = g.most.Load() {
	}
	select {
	case <-g.open:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (g *turnstile) Live(cats.Type)                         { g.live.Add(1) }
func (g *turnstile) Watches([]cats.Type)                    {}
func (g *turnstile) Begin(cats.Type)                        {}
func (g *turnstile) Delete(context.Context, cats.Key) error { return nil }
func (g *turnstile) Drop(cats.Type, string)                 {}
func (g *turnstile) Facts(*linkv1.Facts)                    {}

// A listing holds streamWindow and an object, so all of them together hold what concurrentLists allows, however many
// accounts start.
func TestAccountsThatStartAtOnceListInTurnsAndAllOfThemDo(t *testing.T) {
	const accounts = maxConcurrentLists + 20
	fleet, shared, sink := fakekube.Start(t), NewShared(), &turnstile{open: make(chan struct{})}
	ctx, cancel := context.WithCancel(context.Background())
	var all errgroup.Group
	t.Cleanup(func() {
		cancel()
		if err := all.Wait(); err != nil {
			t.Error(err)
		}
	})
	var clusters []*Cluster
	for i := range accounts {
		fake := fleet.Add(fmt.Sprint("c", i))
		if err := fake.Put("configmaps", "default", "c", []byte(`{"data":{}}`)); err != nil {
			t.Fatal(err)
		}
		kubeconfig, err := fake.Kubeconfig()
		if err != nil {
			t.Fatal(err)
		}
		account := config.Account{Name: fake.Name, KubeconfigFile: filepath.Join(t.TempDir(), "kubeconfig")}
		if err := os.WriteFile(account.KubeconfigFile, kubeconfig, 0o600); err != nil {
			t.Fatal(err)
		}
		c, err := New(account, Options{Shared: shared})
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(c.Close)
		c.timing.listSlotTimeout = time.Hour
		c.SetCachePolicy(&linkv1.CachePolicy{Kinds: []string{"cm"}})
		clusters = append(clusters, c)
		all.Go(func() error { return c.Run(ctx, sink) })
	}
	b := &bench{t: t}
	b.eventually("all list slots are in use and the other accounts are waiting", func() bool {
		for _, c := range clusters {
			if len(c.listSlots) == 0 {
				return false
			}
		}
		return sink.waiting.Load() >= maxConcurrentLists
	})
	close(sink.open)
	b.eventually("all accounts have listed", func() bool { return sink.live.Load() >= accounts })
	if n := sink.most.Load(); n > maxConcurrentLists {
		t.Errorf("%d listings ran at once, want %d at most", n, maxConcurrentLists)
	}
}
