package fleet

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/tools/clientcmd"

	"github.com/fairlead/fairlead/agent/internal/cluster"
	"github.com/fairlead/fairlead/internal/testing/unreachable"
	"github.com/fairlead/fairlead/proto/cats"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
	"github.com/fairlead/fairlead/testenv/fakekube"
)

// The number of accounts in the agent, and the number of changes to each account in one measurement.
const accountCount, changesPerMeasurement = 100, 5

// recordingSink is a cluster.Sink that records one account's events.
type recordingSink struct {
	mu          sync.Mutex
	live        map[cats.Type]bool
	firstSeenAt map[string]time.Time // Keyed by object name.
}

func (s *recordingSink) SetWatchedKinds([]cats.Type)  {}
func (s *recordingSink) Begin(cats.Type)              {}
func (s *recordingSink) Drop(cats.Type, string)       {}
func (s *recordingSink) SetClusterInfo(*linkv1.Facts) {}
func (s *recordingSink) MarkSynced(t cats.Type) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.live[t] = true
}
func (s *recordingSink) Delete(context.Context, cats.Key) error { return nil }
func (s *recordingSink) Put(_ context.Context, obj map[string]any) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	name, _, _ := strings.Cut(fmt.Sprint(obj["metadata"].(map[string]any)["name"]), "/")
	if _, known := s.firstSeenAt[name]; !known {
		s.firstSeenAt[name] = time.Now()
	}
	return nil
}

func (s *recordingSink) isLive(t cats.Type) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.live[t]
}

func (s *recordingSink) seenAt(name string) time.Time {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.firstSeenAt[name]
}

// startFaultyServers returns the URLs of fake API servers, each with a different fault.
func startFaultyServers(t *testing.T) map[string]string {
	t.Helper()
	serve := func(handler http.HandlerFunc) string {
		s := httptest.NewServer(handler)
		t.Cleanup(func() { s.CloseClientConnections(); s.Close() })
		return s.URL
	}
	hanging, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = hanging.Close() })
	return map[string]string{
		"dead-dns": "https://" + unreachable.Host,
		"hanging":  "http://" + hanging.Addr().String(),
		"redirects": serve(func(w http.ResponseWriter, r *http.Request) {
			http.Redirect(w, r, r.URL.Path+"/x",
				http.StatusFound)
		}),
		"garbage": serve(func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Content-Type", "application/json")
			_, _ = io.WriteString(w, `{"kind": "`+strings.Repeat("{", 1000))
		}),
		"endless": serve(func(w http.ResponseWriter, r *http.Request) {
			w.Header().Set("Content-Type", "application/json")
			for r.Context().Err() == nil {
				if _, err := w.Write(make([]byte, 64<<10)); err != nil {
					return
				}
				time.Sleep(5 * time.Millisecond) // Throttle the response to limit CPU use.
			}
		}),
	}
}

// fleetFixture is a fleet in which each account has its own fake API server, because one machine cannot run a hundred
// real servers.
type fleetFixture struct {
	*fixture

	clusters map[string]*fakekube.Cluster
	sinks    map[string]*recordingSink
	round    int
}

func newFleetFixture(t *testing.T) *fleetFixture {
	c := &fleetFixture{fixture: newFixture(t), clusters: map[string]*fakekube.Cluster{},
		sinks: map[string]*recordingSink{}}
	fleet := fakekube.Start(t)
	for n := range accountCount {
		name := fmt.Sprintf("account-%02d", n)
		cluster := fleet.Add(name)
		cluster.Populate(fakekube.Population{Applications: 2, Pods: 3, Namespaces: 1, Bytes: 2048})
		kubeconfig, err := cluster.Kubeconfig()
		if err != nil {
			t.Fatal(err)
		}
		c.writeFile(name+".kubeconfig", string(kubeconfig))
		c.clusters[name] = cluster
	}
	c.writeConfig(nil)
	c.start()
	return c
}

// writeConfig writes the agent configuration. overrides maps accounts to replacement kubeconfigs.
func (c *fleetFixture) writeConfig(overrides map[string]string) {
	var entries []string
	for name := range c.clusters {
		entries = append(entries, fmt.Sprintf("{name: %s, kubeconfigFile: DIR/%s, kinds: [pod, deployment]}", name,
			cmp.Or(overrides[name], name+".kubeconfig")))
	}
	slices.Sort(entries)
	// Requests to a hanging API server outlast the test, so a healthy account that waited for one would hang too.
	// Watch checks are disabled, because listCount would count their periodic lists as restarted watches.
	c.writeFile("armory-agent.yml",
		"timeoutSeconds: 3600\nkubernetes: {noProxy: true, watchCheckSeconds: 0, accounts: ["+
			strings.Join(entries, ", ")+"]}")
}

// startWatches watches the named accounts' clusters until the test ends.
func (c *fleetFixture) startWatches(names ...string) {
	c.fleet.mu.Lock()
	defer c.fleet.mu.Unlock()
	for _, name := range names {
		cluster, sink := c.fleet.accounts[name].cluster, &recordingSink{live: map[cats.Type]bool{},
			firstSeenAt: map[string]time.Time{}}
		c.sinks[name] = sink
		cluster.SetCachePolicy(&linkv1.CachePolicy{})
		ctx, stop := context.WithCancel(context.WithoutCancel(c.t.Context()))
		done := make(chan struct{})
		go func() { defer close(done); _ = cluster.Run(ctx, sink) }()
		c.t.Cleanup(func() { stop(); <-done })
	}
}

// measure repeatedly changes each cluster, and returns the sorted watch lags and read latencies.
func (c *fleetFixture) measure(names []string) (lags, reads []time.Duration) {
	for range changesPerMeasurement {
		c.round++
		pod := fmt.Sprintf("change-%d", c.round)
		createdAt := map[string]time.Time{}
		for _, name := range names {
			createdAt[name] = time.Now()
			if err := c.clusters[name].Put("pods", "team-0", pod, []byte(`{"spec":{},"status":{}}`)); err != nil {
				c.t.Fatal(err)
			}
		}
		for _, name := range names {
			c.eventually("account "+name+" has seen "+pod, func() bool { return !c.sinks[name].seenAt(pod).IsZero() })
			lags = append(lags, c.sinks[name].seenAt(pod).Sub(createdAt[name]))
		}
		for _, name := range names {
			took, err := listPods(c.t, c.cluster(name))
			if err != nil {
				c.t.Errorf("account %s: %v", name, err)
			}
			reads = append(reads, took)
		}
	}
	slices.Sort(lags)
	slices.Sort(reads)
	return lags, reads
}

func (c *fleetFixture) cluster(name string) *cluster.Cluster {
	c.fleet.mu.Lock()
	defer c.fleet.mu.Unlock()
	return c.fleet.accounts[name].cluster
}

// listCount returns the number of list and watch requests for the accounts, excluding the reads in measure.
func (c *fleetFixture) listCount(names []string) (n int) {
	n = -c.round * len(names)
	for _, name := range names {
		for _, plural := range []string{"pods", "deployments"} {
			n += c.clusters[name].RequestCount("list", plural) + c.clusters[name].RequestCount("watch", plural)
		}
		// Namespace lists are not counted, because they run every minute to verify the cluster's identity.
		n += c.clusters[name].RequestCount("watch", "namespaces")
	}
	return n
}

func p99(sorted []time.Duration) time.Duration { return sorted[len(sorted)*99/100] }

func TestFleet_IsolatesFailingAccounts(t *testing.T) {
	c := newFleetFixture(t)
	all := slices.Sorted(maps.Keys(c.clusters))
	c.startWatches(all...)
	c.eventually("every account is live", func() bool {
		return !slices.ContainsFunc(all, func(name string) bool {
			return !c.sinks[name].isLive("pod") || !c.sinks[name].isLive("deployment")
		})
	})

	// Each of the first accounts gets a different fault. The other accounts must behave the same before and after.
	overrides := map[string]string{}
	for fault, server := range startFaultyServers(t) {
		c.writeKubeconfig(fault+".kubeconfig", server, "token")
		overrides[all[len(overrides)]] = fault + ".kubeconfig"
	}
	expired, garbled := all[len(overrides)], all[len(overrides)+1]
	good := all[len(overrides)+2:]
	baseLags, baseReads := c.measure(good)

	content, err := os.ReadFile(c.path(expired + ".kubeconfig"))
	if err != nil {
		t.Fatal(err)
	}
	kubeconfig, err := clientcmd.Load(content)
	if err != nil {
		t.Fatal(err)
	}
	for _, user := range kubeconfig.AuthInfos {
		user.Token = "expired"
	}
	if err := clientcmd.WriteToFile(*kubeconfig, c.path("expired.kubeconfig")); err != nil {
		t.Fatal(err)
	}
	overrides[expired] = "expired.kubeconfig"
	before := c.listCount(good)
	previous := map[string]*cluster.Cluster{}
	for name := range overrides {
		previous[name] = c.cluster(name)
	}
	c.clusters[garbled].Fault(fakekube.Fault{Break: fakekube.Garble})
	c.clusters[garbled].ResetConnections()
	// The fault garbles only objects, and an idle watch recovers from the reset.
	if err := c.clusters[garbled].Put("pods", "team-0", "garbled", []byte(`{"spec":{},"status":{}}`)); err != nil {
		t.Fatal(err)
	}
	c.writeConfig(overrides)
	delete(previous, expired) // Its API server is unchanged, so it keeps its cluster.
	for name := range previous {
		c.eventually("account "+name+" has another API server, and so another cluster", func() bool {
			return c.cluster(name) != previous[name]
		})
		c.startWatches(name)
	}
	c.measure(good)
	c.eventually("the failing accounts report their problems", func() bool {
		for name, file := range overrides {
			// Requests to the hanging and endless servers have not timed out yet.
			if c.cluster(name).Status().Problem == "" && name != expired && file != "hanging.kubeconfig" &&
				file != "endless.kubeconfig" {
				return false
			}
		}
		_, err := listPods(t, c.cluster(expired))
		return err != nil && slices.ContainsFunc(c.cluster(garbled).Status().Kinds, func(k cluster.KindStatus) bool {
			return k.Error != ""
		})
	})
	lagsAfter, readsAfter := c.measure(good)

	t.Logf("%d good accounts alone: a change is seen after %s, 99 of 100 within %s; a read takes %s, %s", len(good),
		baseLags[len(baseLags)/2], p99(baseLags), baseReads[len(baseReads)/2], p99(baseReads))
	t.Logf("beside %d bad ones: %s, %s; %s, %s", len(all)-len(good), lagsAfter[len(lagsAfter)/2], p99(lagsAfter),
		readsAfter[len(readsAfter)/2], p99(readsAfter))
	if after := c.listCount(good); after != before {
		t.Errorf("%d lists and watches of the good accounts began meanwhile", after-before)
	}
	for name := range overrides {
		if name != expired && c.sinks[name].isLive("pod") {
			t.Errorf("account %s is live", name)
		}
	}
}

// listPods lists pods as an operation would, and returns the latency.
func listPods(t *testing.T, c *cluster.Cluster) (time.Duration, error) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	config, err := c.Client(ctx).ToRESTConfig()
	if err != nil {
		return 0, err
	}
	client, err := kubernetes.NewForConfig(config)
	if err != nil {
		return 0, err
	}
	start := time.Now()
	_, err = client.CoreV1().Pods("team-0").List(ctx, metav1.ListOptions{})
	return time.Since(start), err
}
