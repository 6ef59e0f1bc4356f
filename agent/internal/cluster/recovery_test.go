package cluster

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"
	"golang.org/x/time/rate"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/client-go/tools/clientcmd/api"

	"github.com/fairlead/fairlead/agent/internal/config"
	"github.com/fairlead/fairlead/proto/cats"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
	"github.com/fairlead/fairlead/testenv/faultnet"
)

type customResource = linkv1.CustomResource

func TestWatch_ResumesAfterDisconnect(t *testing.T) {
	t.Parallel()
	kubeconfig := controlPlaneKubeconfig(t)
	p, useProxy := startTCPProxy(t, kubeconfig)
	f := startFixture(t, kubeconfig, func(a *config.Account, k *api.Config) {
		a.Kinds = []string{"cm", "service"}
		useProxy(a, k)
	})
	f.createNamespace()
	f.eventually("kinds are live", func() bool { return f.sink.isLive("configMap", "service") })
	f.create(f.namespace, configMap("goes"))
	f.eventually("an object is there", func() bool { return f.sink.object("configMap", f.namespace+"/goes") != nil })
	for round := range 3 {
		p.SetFaults(faultnet.Faults{Cut: true})
		f.eventually("the account reports that its API server is not responding", func() bool {
			var problem string
			f.sink.withLock(func() { problem = f.sink.facts.GetProblem() })
			return strings.Contains(problem, "API server https://"+p.Address()+" is not responding")
		})
		if round == 0 {
			f.remove(f.namespace, "ConfigMap", "goes")
		}
		f.create(f.namespace, configMap(fmt.Sprintf("meanwhile-%d", round)))
		f.sink.withLock(func() {
			if !f.sink.live["configMap"] || len(f.sink.dropReasons) > 0 {
				t.Error("an unreachable API server changed the kind's state")
			}
		})
		p.SetFaults(faultnet.Faults{})
		f.eventually("what happened meanwhile is there", func() bool {
			return f.sink.object("configMap", fmt.Sprintf("%s/meanwhile-%d", f.namespace, round)) != nil &&
				f.sink.object("configMap", f.namespace+"/goes") == nil
		})
		f.eventually("the problem is over", func() bool {
			var problem string
			f.sink.withLock(func() { problem = f.sink.facts.GetProblem() })
			return problem == ""
		})
	}
	f.sink.withLock(func() {
		if f.sink.beginCounts["configMap"] != 1 || f.sink.beginCounts["service"] != 1 {
			t.Errorf("kinds were listed again: %v", f.sink.beginCounts)
		}
	})
}

func TestRun_RecoversFromUnreachableServerAtStartup(t *testing.T) {
	t.Parallel()
	kubeconfig := controlPlaneKubeconfig(t)
	p, useProxy := startTCPProxy(t, kubeconfig)
	p.SetFaults(faultnet.Faults{Cut: true})
	f := startFixture(t, kubeconfig, func(a *config.Account, k *api.Config) {
		a.Kinds = []string{"cm"}
		useProxy(a, k)
	})
	f.eventually("the problem is reported", func() bool {
		var problem string
		f.sink.withLock(func() { problem = f.sink.facts.GetProblem() })
		return strings.Contains(problem, "is not responding")
	})
	f.sink.withLock(func() {
		if len(f.sink.beginCounts) > 0 || len(f.sink.dropReasons) > 0 || len(f.sink.watches) > 0 {
			t.Errorf("begins %v dropped %v watches %v of an API server that was never reached", f.sink.beginCounts,
				f.sink.dropReasons, f.sink.watches)
		}
	})
	p.SetFaults(faultnet.Faults{})
	f.eventually("the account recovers", func() bool {
		return f.sink.isLive("configMap") && f.cluster.Status().Problem == ""
	})
}

// The restarted API server has lost its watch history, so it returns a real 410 Gone.
func TestWatch_RecoversFromAPIServerRestart(t *testing.T) {
	t.Parallel()
	server := startSecondAPIServer(t)
	f := startFixture(t, controlPlaneKubeconfig(t), func(a *config.Account, k *api.Config) {
		a.Kinds = []string{"cm", "networkPolicy"}
		server.overrideServer(a, k)
	})
	f.createNamespace()
	f.eventually("kinds are live", func() bool { return f.sink.isLive("configMap", "networkPolicy") })
	f.create(f.namespace, configMap("goes"))
	f.create(f.namespace, configMap("stays"))
	f.eventually("objects are there", func() bool {
		return f.sink.object("configMap", f.namespace+"/stays") != nil &&
			f.sink.object("configMap", f.namespace+"/goes") != nil
	})

	server.stop()
	f.remove(f.namespace, "ConfigMap", "goes")
	f.create(f.namespace, configMap("comes"))
	server.start()
	f.eventually("the kind is up to date", func() bool {
		return f.sink.object("configMap", f.namespace+"/comes") != nil &&
			f.sink.object("configMap", f.namespace+"/goes") == nil && f.sink.isLive("configMap")
	})
	if f.sink.object("configMap", f.namespace+"/stays") == nil {
		t.Error("an object that stayed is gone")
	}
	f.sink.withLock(func() {
		if f.sink.beginCounts["configMap"] < 2 {
			t.Errorf("config maps were listed %d times: the API server did not return 410", f.sink.beginCounts["configMap"])
		}
		t.Logf("listed: %v", f.sink.beginCounts)
		if len(f.sink.dropReasons) > 0 {
			t.Error("dropped: ", f.sink.dropReasons)
		}
	})
	f.create(f.namespace, configMap("last"))
	f.eventually("the watch delivers new resources again", func() bool {
		return f.sink.object("configMap", f.namespace+"/last") != nil
	})
}

func TestSource_ReportsExpiredVersion(t *testing.T) {
	t.Parallel()
	server := startSecondAPIServer(t)
	f := newFixture(t, controlPlaneKubeconfig(t), server.overrideServer)
	f.createNamespace()
	for i := range 3 {
		f.create(f.namespace, configMap(fmt.Sprintf("cm-%d", i)))
	}
	server.stop()
	server.start() // The server's watch history starts here.
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	mapping, err := f.cluster.catalogCache.resolve(ctx, "cm", nil)
	if err != nil {
		t.Fatal(err)
	}
	client, err := newInventoryClient(ctx, f.cluster.connection)
	if err != nil {
		t.Fatal(err)
	}
	src := &listWatcher{client: client, mapping: mapping}
	version, _, err := src.list(ctx, func() {}, func([]byte) error { return nil })
	if err != nil {
		t.Fatal(err)
	}
	if _, err := src.watch(ctx, "1", func() {}, func(string) {}, func(watchEvent) (string, error) {
		return "", nil
	}); !errors.Is(err, errResourceVersionExpired) {
		t.Errorf("a watch from the beginning of time: %v", err)
	}
	watchCtx, cancelWatch := context.WithCancel(ctx)
	defer cancelWatch()
	if _, err := src.watch(watchCtx, version, cancelWatch, func(string) {}, func(watchEvent) (string, error) {
		return "", nil
	}); !errors.Is(err, context.Canceled) {
		t.Errorf("a watch from now: %v", err)
	}
}

func TestFetch_ReturnsResultForEveryKey(t *testing.T) {
	t.Parallel()
	f := newFixture(t, controlPlaneKubeconfig(t), func(a *config.Account, _ *api.Config) {
		a.OnlySpinnakerManaged = true
	})
	f.createNamespace()
	var keys []cats.Key
	for i := range 30 {
		name := fmt.Sprintf("cm-%02d", i)
		f.create(f.namespace, strings.Replace(configMap(name), `"metadata":{`,
			`"metadata":{"annotations":{"moniker.spinnaker.io/application":"app"},`, 1))
		keys = append(keys, cats.Key{Type: "configMap", Scope: f.namespace, Name: name})
	}
	f.create(f.namespace, configMap("hidden"))
	hidden, absent := cats.Key{Type: "configMap", Scope: f.namespace, Name: "hidden"},
		cats.Key{Type: "configMap", Scope: f.namespace, Name: "absent"}
	for _, batch := range [][]cats.Key{{keys[0], hidden, absent}, append(slices.Clone(keys), hidden, absent)} {
		got := map[cats.Key]error{}
		err := f.cluster.Fetch(t.Context(), "configMap", batch,
			func(k cats.Key, object map[string]any, err error) error {
				if (object == nil) == (err == nil) {
					t.Errorf("%s: %v, %v", k, object, err)
				}
				if _, duplicate := got[k]; duplicate {
					t.Errorf("%s twice", k)
				}
				got[k] = err
				return nil
			})
		if err != nil || len(got) != len(batch) {
			t.Errorf("%v: %v", err, slices.Collect(maps.Keys(got)))
		}
		for k, err := range got {
			switch {
			case k == hidden && !errors.Is(err, ErrExcluded), k == absent && !apierrors.IsNotFound(err), k != hidden &&
				k != absent && err != nil:
				t.Errorf("%s: %v", k, err)
			}
		}
	}
	errStop := errors.New("enough")
	if err := f.cluster.Fetch(t.Context(), "configMap", keys, func(cats.Key, map[string]any, error) error {
		return errStop
	}); !errors.Is(err, errStop) {
		t.Error(err)
	}
	var unknown *UnknownKindError
	if err := f.cluster.Fetch(t.Context(), "Nonsense.example.com", keys, nil); !errors.As(err, &unknown) {
		t.Error(err)
	}
}

func TestCatalogCache_SharesRefreshForUnknownKinds(t *testing.T) {
	t.Parallel()
	f, m := newProxiedFixture(t)
	m.legacyDiscovery.Store(true) // With aggregated discovery, an unknown kind costs only a conditional request.
	ctx := t.Context()
	kinds := f.cluster.catalogCache
	if _, err := kinds.get(ctx); err != nil {
		t.Fatal(err)
	}
	kinds.missRefreshLimiter.SetBurst(2)
	kinds.missRefreshLimiter.SetLimit(rate.Every(100 * time.Millisecond))
	reads := make(map[time.Time]bool)
	var all errgroup.Group
	var started sync.WaitGroup
	started.Add(50)
	kinds.missRefreshLock <- struct{}{} // Delay discovery until every caller has started, however late it is scheduled.
	for range 50 {
		all.Go(func() error {
			requestedAt := time.Now()
			started.Done()
			var unknown *UnknownKindError
			if _, err := kinds.resolve(ctx, "nonsense", nil); !errors.As(err, &unknown) {
				return fmt.Errorf("error %w, want that the kind is not known", err)
			}
			kinds.mu.Lock()
			defer kinds.mu.Unlock()
			if kinds.requestedAt.Before(requestedAt) {
				return errors.New("the lookup used a catalog that is older than the request")
			}
			reads[kinds.requestedAt] = true
			return nil
		})
	}
	started.Wait()
	<-kinds.missRefreshLock
	if err := all.Wait(); err != nil {
		t.Error(err)
	}
	if len(reads) > 25 {
		t.Errorf("discovery was read %d times for 50 unknown kinds", len(reads))
	}
}

func TestCatalogCache_SharesIdenticalCatalogs(t *testing.T) {
	t.Parallel()
	kubeconfig := controlPlaneKubeconfig(t)
	shared := NewSharedState()
	a, f := newFixture(t, kubeconfig, nil), newFixture(t, kubeconfig, nil)
	a.cluster.catalogCache.shared, f.cluster.catalogCache.shared = shared, shared
	first, err := a.cluster.catalogCache.get(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	second, err := f.cluster.catalogCache.get(t.Context())
	if err != nil || first != second {
		t.Error("they do not share", err)
	}
}

func TestStatus_IsLiveAfterWatchRecovers(t *testing.T) {
	t.Parallel()
	f, m := newFaultFixture(t)
	f.cluster.timing.watchRecoveryDelay = time.Hour
	f.run()
	f.waitForSync()
	state := func() string {
		for _, k := range f.cluster.Status().Kinds {
			if k.Kind == "configMap" {
				return k.State
			}
		}
		return ""
	}
	m.stubResponses(1, isWatch, fixedResponse(http.StatusTooManyRequests,
		`{"kind":"Status","status":"Failure","code":429,"reason":"TooManyRequests","message":"later"}`))
	m.closeConnections()
	f.eventually("the failure shows", func() bool { return state() == "waiting" })
	f.create(f.namespace, configMap("after"))
	f.eventually("the watch is live again", func() bool { return state() == "live" })
}
