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

	"github.com/fairlead/fairlead/agent/internal/config"
	"github.com/fairlead/fairlead/proto/cats"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
	"golang.org/x/sync/errgroup"
	"golang.org/x/time/rate"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/client-go/tools/clientcmd/api"
)

type customResource = linkv1.CustomResource

func TestWatch_ResumesAfterDisconnect(t *testing.T) {
	kubeconfig := controlPlaneKubeconfig(t)
	p, useProxy := startTCPProxy(t, kubeconfig)
	b := startFixture(t, kubeconfig, func(a *config.Account, k *api.Config) {
		a.Kinds = []string{"cm", "service"}
		useProxy(a, k)
	})
	b.createNamespace()
	b.eventually("kinds are live", func() bool { return b.sink.isLive("configMap", "service") })
	b.create(b.namespace, configMap("goes"))
	b.eventually("an object is there", func() bool { return b.sink.object("configMap", b.namespace+"/goes") != nil })
	for round := range 3 {
		p.setDisconnected(true)
		b.eventually("the account reports that its API server is not responding", func() bool {
			var problem string
			b.sink.withLock(func() { problem = b.sink.facts.GetProblem() })
			return strings.Contains(problem, "API server "+p.url()+" is not responding")
		})
		if round == 0 {
			b.remove(b.namespace, "ConfigMap", "goes")
		}
		b.create(b.namespace, configMap(fmt.Sprintf("meanwhile-%d", round)))
		b.sink.withLock(func() {
			if !b.sink.live["configMap"] || len(b.sink.dropReasons) > 0 {
				t.Error("an unreachable API server changed the kind's state")
			}
		})
		p.setDisconnected(false)
		b.eventually("what happened meanwhile is there", func() bool {
			return b.sink.object("configMap", fmt.Sprintf("%s/meanwhile-%d", b.namespace, round)) != nil &&
				b.sink.object("configMap", b.namespace+"/goes") == nil
		})
		b.eventually("the problem is over", func() bool {
			var problem string
			b.sink.withLock(func() { problem = b.sink.facts.GetProblem() })
			return problem == ""
		})
	}
	b.sink.withLock(func() {
		if b.sink.beginCounts["configMap"] != 1 || b.sink.beginCounts["service"] != 1 {
			t.Errorf("kinds were listed again: %v", b.sink.beginCounts)
		}
	})
}

func TestRun_RecoversFromUnreachableServerAtStartup(t *testing.T) {
	kubeconfig := controlPlaneKubeconfig(t)
	p, useProxy := startTCPProxy(t, kubeconfig)
	p.setDisconnected(true)
	b := startFixture(t, kubeconfig, func(a *config.Account, k *api.Config) {
		a.Kinds = []string{"cm"}
		useProxy(a, k)
	})
	b.eventually("the problem is reported", func() bool {
		var problem string
		b.sink.withLock(func() { problem = b.sink.facts.GetProblem() })
		return strings.Contains(problem, "is not responding")
	})
	b.sink.withLock(func() {
		if len(b.sink.beginCounts) > 0 || len(b.sink.dropReasons) > 0 || len(b.sink.watches) > 0 {
			t.Errorf("begins %v dropped %v watches %v of an API server that was never reached", b.sink.beginCounts,
				b.sink.dropReasons, b.sink.watches)
		}
	})
	p.setDisconnected(false)
	b.eventually("the account recovers", func() bool {
		return b.sink.isLive("configMap") && b.cluster.Status().Problem == ""
	})
}

// The restarted API server has lost its watch history, so it returns a real 410 Gone.
func TestWatch_RecoversFromAPIServerRestart(t *testing.T) {
	server := startSecondAPIServer(t)
	b := startFixture(t, controlPlaneKubeconfig(t), func(a *config.Account, k *api.Config) {
		a.Kinds = []string{"cm", "networkPolicy"}
		server.overrideServer(a, k)
	})
	b.createNamespace()
	b.eventually("kinds are live", func() bool { return b.sink.isLive("configMap", "networkPolicy") })
	b.create(b.namespace, configMap("goes"))
	b.create(b.namespace, configMap("stays"))
	b.eventually("objects are there", func() bool {
		return b.sink.object("configMap", b.namespace+"/stays") != nil &&
			b.sink.object("configMap", b.namespace+"/goes") != nil
	})

	server.stop()
	b.remove(b.namespace, "ConfigMap", "goes")
	b.create(b.namespace, configMap("comes"))
	server.start()
	b.eventually("the kind is up to date", func() bool {
		return b.sink.object("configMap", b.namespace+"/comes") != nil &&
			b.sink.object("configMap", b.namespace+"/goes") == nil && b.sink.isLive("configMap")
	})
	if b.sink.object("configMap", b.namespace+"/stays") == nil {
		t.Error("an object that stayed is gone")
	}
	b.sink.withLock(func() {
		if b.sink.beginCounts["configMap"] < 2 {
			t.Errorf("config maps were listed %d times: the API server did not return 410", b.sink.beginCounts["configMap"])
		}
		t.Logf("listed: %v", b.sink.beginCounts)
		if len(b.sink.dropReasons) > 0 {
			t.Error("dropped: ", b.sink.dropReasons)
		}
	})
	b.create(b.namespace, configMap("last"))
	b.eventually("the watch delivers new resources again", func() bool {
		return b.sink.object("configMap", b.namespace+"/last") != nil
	})
}

func TestSource_ReportsExpiredVersion(t *testing.T) {
	server := startSecondAPIServer(t)
	b := newFixture(t, controlPlaneKubeconfig(t), server.overrideServer)
	b.createNamespace()
	for i := range 3 {
		b.create(b.namespace, configMap(fmt.Sprintf("cm-%d", i)))
	}
	server.stop()
	server.start() // The server's watch history starts here.
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	mapping, err := b.cluster.catalogs.resolve(ctx, "cm", nil)
	if err != nil {
		t.Fatal(err)
	}
	client, err := newInventoryClient(ctx, b.cluster.connection)
	if err != nil {
		t.Fatal(err)
	}
	src := &source{client: client, mapping: mapping}
	version, _, err := src.list(ctx, func() {}, func([]byte) error { return nil })
	if err != nil {
		t.Fatal(err)
	}
	if _, err := src.watch(ctx, "1", func() {}, func(string) {}, func(watchEvent) (string, error) {
		return "", nil
	}); !errors.Is(err, errVersionExpired) {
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
	b := newFixture(t, controlPlaneKubeconfig(t), func(a *config.Account, _ *api.Config) {
		a.OnlySpinnakerManaged = true
	})
	b.createNamespace()
	var keys []cats.Key
	for i := range 30 {
		name := fmt.Sprintf("cm-%02d", i)
		b.create(b.namespace, strings.Replace(configMap(name), `"metadata":{`,
			`"metadata":{"annotations":{"moniker.spinnaker.io/application":"app"},`, 1))
		keys = append(keys, cats.Key{Type: "configMap", Scope: b.namespace, Name: name})
	}
	b.create(b.namespace, configMap("hidden"))
	hidden, absent := cats.Key{Type: "configMap", Scope: b.namespace, Name: "hidden"},
		cats.Key{Type: "configMap", Scope: b.namespace, Name: "absent"}
	for _, batch := range [][]cats.Key{{keys[0], hidden, absent}, append(slices.Clone(keys), hidden, absent)} {
		got := map[cats.Key]error{}
		err := b.cluster.Fetch(t.Context(), "configMap", batch,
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
	if err := b.cluster.Fetch(t.Context(), "configMap", keys, func(cats.Key, map[string]any, error) error {
		return errStop
	}); !errors.Is(err, errStop) {
		t.Error(err)
	}
	var unknown *UnknownKindError
	if err := b.cluster.Fetch(t.Context(), "Nonsense.example.com", keys, nil); !errors.As(err, &unknown) {
		t.Error(err)
	}
}

func TestCatalogCache_SharesRefreshForUnknownKinds(t *testing.T) {
	b := newFixture(t, controlPlaneKubeconfig(t), nil)
	ctx := t.Context()
	kinds := b.cluster.catalogs
	if _, err := kinds.get(ctx); err != nil {
		t.Fatal(err)
	}
	kinds.missLimiter.SetBurst(2)
	kinds.missLimiter.SetLimit(rate.Every(100 * time.Millisecond))
	reads := make(map[time.Time]bool)
	var all errgroup.Group
	var started sync.WaitGroup
	started.Add(50)
	kinds.missLock <- struct{}{} // Delay discovery until every caller has started, however late it is scheduled.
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
	<-kinds.missLock
	if err := all.Wait(); err != nil {
		t.Error(err)
	}
	if len(reads) > 25 {
		t.Errorf("discovery was read %d times for 50 unknown kinds", len(reads))
	}
}

func TestCatalogCache_SharesIdenticalCatalogs(t *testing.T) {
	kubeconfig := controlPlaneKubeconfig(t)
	shared := NewShared()
	a, b := newFixture(t, kubeconfig, nil), newFixture(t, kubeconfig, nil)
	a.cluster.catalogs.shared, b.cluster.catalogs.shared = shared, shared
	first, err := a.cluster.catalogs.get(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	second, err := b.cluster.catalogs.get(t.Context())
	if err != nil || first != second {
		t.Error("they do not share", err)
	}
}

func TestStatus_IsLiveAfterWatchRecovers(t *testing.T) {
	b, m := newFaultFixture(t)
	b.run()
	b.waitForSync()
	state := func() string {
		for _, k := range b.cluster.Status().Kinds {
			if k.Kind == "configMap" {
				return k.State
			}
		}
		return ""
	}
	m.stubResponses(1, isWatch, fixedResponse(http.StatusTooManyRequests,
		`{"kind":"Status","status":"Failure","code":429,"reason":"TooManyRequests","message":"later"}`))
	m.closeConnections()
	b.eventually("the failure shows", func() bool { return state() == "waiting" })
	b.create(b.namespace, configMap("after"))
	b.eventually("the watch is live again", func() bool { return state() == "live" })
}
