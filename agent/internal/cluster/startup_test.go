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

// blockingSink is a Sink whose Put blocks until unblock is closed. It counts the blocked calls, one per running list.
type blockingSink struct {
	unblock             chan struct{}
	waiting, peak, live atomic.Int64
}

func (s *blockingSink) Put(ctx context.Context, _ map[string]any) error {
	n := s.waiting.Add(1)
	defer s.waiting.Add(-1)
	for peak := s.peak.Load(); n > peak && !s.peak.CompareAndSwap(peak, n); peak = s.peak.Load() {
	}
	select {
	case <-s.unblock:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (s *blockingSink) MarkSynced(cats.Type)                   { s.live.Add(1) }
func (s *blockingSink) SetWatchedKinds([]cats.Type)            {}
func (s *blockingSink) Begin(cats.Type)                        {}
func (s *blockingSink) Delete(context.Context, cats.Key) error { return nil }
func (s *blockingSink) Drop(cats.Type, string)                 {}
func (s *blockingSink) SetClusterInfo(*linkv1.Facts)           {}

// Each list holds streamWindowBytes and one resource, so maxConcurrentLists bounds the memory for any number of
// accounts.
func TestStartup_LimitsConcurrentLists(t *testing.T) {
	t.Parallel()
	const accounts = maxConcurrentLists + 20
	fleet, shared, sink := fakekube.Start(t), NewSharedState(), &blockingSink{unblock: make(chan struct{})}
	ctx, cancel := context.WithCancel(context.Background())
	var group errgroup.Group
	t.Cleanup(func() {
		cancel()
		if err := group.Wait(); err != nil {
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
		c, err := New(account, Options{SharedState: shared})
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(c.Close)
		c.timing.listSlotTimeout, c.timing.slowListDelay = time.Hour, time.Hour
		c.SetCachePolicy(&linkv1.CachePolicy{Kinds: []string{"cm"}})
		clusters = append(clusters, c)
		group.Go(func() error { return c.Run(ctx, sink) })
	}
	f := &fixture{t: t}
	f.eventually("all list slots are in use and the other accounts are waiting", func() bool {
		for _, c := range clusters {
			if len(c.listSlots) == 0 {
				return false
			}
		}
		return sink.waiting.Load() >= maxConcurrentLists
	})
	close(sink.unblock)
	f.eventually("all accounts have listed", func() bool { return sink.live.Load() >= accounts })
	if n := sink.peak.Load(); n > maxConcurrentLists {
		t.Errorf("%d listings ran at once, want %d at most", n, maxConcurrentLists)
	}
}
