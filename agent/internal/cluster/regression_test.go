package cluster

import (
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"k8s.io/client-go/tools/clientcmd/api"

	"github.com/fairlead/fairlead/agent/internal/cluster/transport"
	"github.com/fairlead/fairlead/agent/internal/config"
	"github.com/fairlead/fairlead/internal/testing/must"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// openWatchCount returns the number of open ConfigMap watches.
func (m *faultProxy) openWatchCount() int { return int(m.openWatches.Load()) }

func TestWatch_DoesNotLeakAfterDisconnectsAndChanges(t *testing.T) {
	t.Parallel()
	f, m := newFaultFixture(t)
	f.run()
	f.waitForSync()
	for round := range 12 {
		switch round % 4 {
		case 0:
			m.closeConnections()
		case 1:
			f.cluster.SetCachePolicy(&linkv1.CachePolicy{Kinds: []string{"cm", "service"},
				OnlySpinnakerManaged: round%8 == 1})
		case 2:
			f.cluster.catalogCache.invalidate()
			f.cluster.requestRediscovery()
		case 3:
			m.stubResponses(1, isWatch, fixedResponse(http.StatusOK, `{"type":"ERROR","object":`+expiredStatus+`}`))
			m.closeConnections()
		}
		// Only some rounds wait, so that the others overlap with the next round.
		if round%3 == 0 {
			f.eventually("the kind is live", func() bool { return f.sink.isLive("configMap") })
		}
	}
	f.cluster.SetCachePolicy(&linkv1.CachePolicy{Kinds: []string{"cm"}})
	f.eventually("the kind is live and complete", func() bool {
		return f.sink.isLive("configMap") && len(f.sink.paths("configMap", f.namespace)) >= 5 &&
			slices.Contains(f.watchedKinds(), "configMap") && !slices.Contains(f.watchedKinds(), "service")
	})
	f.create(f.namespace, configMap("last"))
	f.eventually("the watch delivers new resources", func() bool {
		return f.sink.object("configMap", f.namespace+"/last") != nil
	})
	// The last fault may still be pending, and the server sees a closed watch with a delay. A leaked watch would stay
	// open.
	f.eventually("one watch is open", func() bool { return m.openWatchCount() == 1 })
}

func TestAcquireListSlot_LimitsConcurrency(t *testing.T) {
	shared := NewSharedState()
	var active, peak, done atomic.Int64
	var wg sync.WaitGroup
	for i := range 2_000 {
		c := &Cluster{sharedState: shared, limits: shared.limitsFor(fmt.Sprint("https://", i)),
			listSlots: make(chan struct{}, maxListsPerAccount), timing: defaultTiming()}
		for range 3 {
			wg.Go(func() {
				slot, err := c.acquireListSlot(t.Context())
				if err != nil {
					t.Error(err)
					return
				}
				n := active.Add(1)
				for seen := peak.Load(); n > seen && !peak.CompareAndSwap(seen, n); seen = peak.Load() {
				}
				active.Add(-1)
				done.Add(1)
				slot.release()
			})
		}
	}
	wg.Wait()
	if done.Load() != 6_000 || peak.Load() > maxConcurrentLists {
		t.Errorf("%d lists ran, %d concurrently", done.Load(), peak.Load())
	}
}

func TestAcquireListSlot_TimesOutWhenOtherAccountsHang(t *testing.T) {
	t.Parallel()
	f := newFixture(t, controlPlaneKubeconfig(t), func(a *config.Account, _ *api.Config) {
		a.Kinds = []string{"service"}
	})
	for range maxConcurrentLists {
		f.cluster.sharedState.globalListSlots <- struct{}{}
	}
	f.run()
	f.eventually("the kind is live", func() bool { return f.sink.isLive("service") })
}

func TestList_RetriesAfterHeaderTimeout(t *testing.T) {
	t.Parallel()
	f, m := newFaultFixture(t)
	mapping, err := f.cluster.catalogCache.resolve(t.Context(), "cm", nil)
	must.NoError(t, err)

	// Only the request that never gets a response has a short timeout, so no other request has to beat it.
	release := make(chan struct{})
	t.Cleanup(func() { close(release) })
	const selector = "unanswered"
	m.stubResponses(-1, func(q url.Values) bool { return q.Get("labelSelector") == selector },
		func(url.Values) (int, string) {
			<-release
			return http.StatusOK, "{}"
		})
	short := *f.cluster.connection
	short.headerTimeout = 200 * time.Millisecond
	client, err := newInventoryClient(must.Context(t, time.Minute), &short)
	must.NoError(t, err)
	src := &listWatcher{client: client, mapping: mapping}
	_, timeout := src.request(acceptMetadataList).Param("labelSelector", selector).Stream(t.Context())
	if !errors.Is(timeout, transport.ErrHeaderTimeout) {
		t.Fatalf("a listing without a response returned %v, want %v", timeout, transport.ErrHeaderTimeout)
	}

	// The first two lists of the kind fail with the same error.
	failing := &failingLists{err: timeout}
	failing.remaining.Store(2)
	access, err := loadAccess(f.cluster.account)
	must.NoError(t, err)
	access.RESTConfig.Wrap(failing.wrap)
	must.NoError(t, f.cluster.UpdateCredentials(access))
	f.run()
	f.waitForSync()
	if n := failing.remaining.Load(); n >= 0 {
		t.Errorf("the kind was listed %d times, want at least 3", 2-n)
	}
}

// failingLists fails a fixed number of ConfigMap lists with err.
type failingLists struct {
	err       error
	remaining atomic.Int32
}

func (f *failingLists) wrap(next http.RoundTripper) http.RoundTripper {
	return roundTripperFunc(func(r *http.Request) (*http.Response, error) {
		if strings.HasSuffix(r.URL.Path, "/configmaps") && isFirstPage(r.URL.Query()) && f.remaining.Add(-1) >= 0 {
			return nil, f.err
		}
		return next.RoundTrip(r)
	})
}

type roundTripperFunc func(*http.Request) (*http.Response, error)

func (f roundTripperFunc) RoundTrip(r *http.Request) (*http.Response, error) { return f(r) }

// This simulates a broken conversion webhook of a custom resource.
func TestList_FailingKindDoesNotBlockOthers(t *testing.T) {
	t.Parallel()
	f, m := newFaultFixture(t)
	f.cluster.policy = &linkv1.CachePolicy{Kinds: []string{"cm", "service"}}
	f.cluster.account.Kinds = nil
	m.stubResponses(-1, isFirstPage, fixedResponse(http.StatusInternalServerError,
		`{"kind":"Status","status":"Failure","code":500,"reason":"InternalError","message":"conversion webhook for example.com/v1, Kind=X failed: no endpoints available"}`))
	f.create(f.namespace, defaultKindManifests()["service"])
	f.run()
	f.eventually("the other kind is live", func() bool {
		return f.sink.isLive("service") && f.sink.object("service", f.namespace+"/each") != nil
	})
	f.eventually("the reason is shown", func() bool {
		for _, k := range f.cluster.Status().Kinds {
			if k.Kind == "configMap" {
				return k.State == "waiting" && k.Error != ""
			}
		}
		return false
	})
	m.stubResponses(0, isFirstPage, nil)
	f.waitForSync()
}
