package group

import (
	"bytes"
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/fairlead/fairlead/bridge/internal/base/kube"
	"github.com/fairlead/fairlead/bridge/internal/core/operations/call"
	"github.com/fairlead/fairlead/bridge/internal/group/member"
	"github.com/fairlead/fairlead/bridge/internal/group/query"
	"github.com/fairlead/fairlead/bridge/internal/group/registry"
	"github.com/fairlead/fairlead/internal/cachefields"
	"github.com/fairlead/fairlead/proto/cats"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// fakeCache has the current objects of the fixture's clusters, except for the members in staleRows.
type fakeCache struct {
	*fixture

	// staleRows has the row of the Deployment for each member whose cache has stopped. An empty row is missing.
	staleRows map[string]string
	fields    cachefields.Mode
	paused    string
	err       error
}

func (c *fakeCache) IsCurrent(member string, _ cats.Type) (current bool) {
	c.withLock(func() { current = !c.clusters[member].disconnected && member != c.paused })
	return current
}

func (c *fakeCache) ReadRows(_ context.Context, members []string, _ cats.Key, found func(string, []byte)) error {
	for _, member := range members {
		row, stale := c.staleRows[member]
		if !stale {
			row = c.currentRow(member)
		}
		if row != "" {
			found(member, []byte(row))
		}
	}
	return c.err
}

func (c *fakeCache) currentRow(member string) (row string) {
	c.withLock(func() {
		if cluster := c.clusters[member]; cluster.objects[webKey] != nil {
			object := cluster.withStatus(cluster.objects[webKey])
			c.fields.Select(schema.GroupKind{Group: "apps", Kind: "Deployment"}).Sent.Prune(object)
			row = `{"attributes":{"manifest":` + toJSON(object) + `}}`
		}
	})
	return row
}

// stop keeps the current rows of members.
func (c *fakeCache) stop(members ...string) {
	for _, member := range members {
		c.staleRows[member] = c.currentRow(member)
	}
}

const pollMembers = 20

// withCache runs a test on a group whose members run version 1 of the Deployment.
func withCache(t *testing.T, name string, test func(t *testing.T, c *fakeCache)) {
	for _, fields := range []cachefields.Mode{cachefields.Full, cachefields.Reduced} {
		t.Run(name+"/"+string(fields), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := newFixture(pollMembers)
				w.specs[0].ReadinessTimeout = time.Minute
				w.kubectl("*", applyWeb("1"))
				test(t, &fakeCache{fixture: w, fields: fields, staleRows: map[string]string{}})
			})
		})
	}
}

// pollResult is the result of a read that Clouddriver makes. reads lists the members that got a request.
type pollResult struct {
	healthy         bool
	member, problem string
	reads           []string
}

// poll runs a read as the plugin does. execution is empty for Deck.
func (c *fakeCache) poll(t *testing.T, execution, args string) (r pollResult) {
	c.intercept = func(account string, _ *linkv1.Operation) (*linkv1.Outcome, string, error) {
		c.withLock(func() { r.reads = append(r.reads, account) })
		return nil, "", nil
	}
	defer func() { c.intercept = nil }()
	g, op := c.groups(), inNamespace("-o json get "+args).op()
	g.Reader.Cache = c
	ctx := call.WithCaller(t.Context(), call.Caller{Execution: execution})
	if op.GetList() != nil {
		_, r.problem = runWithOptions(ctx, g, op, call.Options{Resumption: fromOldPlugin.Resumption})
		return r
	}
	var output bytes.Buffer
	outcome, health, err := g.Reader.CheckHealth(ctx, "shops", op, 0, &output)
	r.problem = (&member.Result{Outcome: outcome, Err: err}).ErrorMessage(nil)
	object, _ := kube.Decode(output.Bytes()) // A failed read has no object.
	r.healthy, r.member = r.problem == "" && health == nil, object.Annotation(query.MemberAnnotation)
	slices.Sort(r.reads)
	return r
}

const orcaPoll = "execution:stage:wait"

func TestCheckHealth_ReadsOneMemberAfterRollout(t *testing.T) {
	withCache(t, "Orca and Deck", func(t *testing.T, c *fakeCache) {
		c.mustRollOut(t, deployStage(applyCommand(configMap("a", "1")),
			applyWeb("2")).inPipeline("execution:stage:deploy"))
		for _, object := range []string{"deployment web", "configMap a"} {
			if r := c.poll(t, orcaPoll, object); !r.healthy || len(r.reads) != 1 {
				t.Errorf("Orca's poll of %s: %+v", object, r)
			}
		}
		time.Sleep(time.Hour)
		if r := c.poll(t, "", "deployment web"); !r.healthy || len(r.reads) != 1 {
			t.Errorf("Deck's poll: %+v", r)
		}
		const events = "event --field-selector involvedObject.name=web,involvedObject.kind=Deployment"
		c.crash("shop-07")
		if r := c.poll(t, "", events); r.problem != "" || len(r.reads) != 2 || !slices.Contains(r.reads, "shop-07") {
			t.Errorf("Deck's poll of the events: %+v", r)
		}
	})
}

func TestCheckHealth_ReadsUnconfirmedMemberLive(t *testing.T) {
	for name, change := range map[string]func(c *fakeCache, oldRow string){
		"unhealthy row":  func(*fakeCache, string) {},
		"previous row":   func(c *fakeCache, oldRow string) { c.staleRows["shop-07"] = oldRow },
		"missing row":    func(c *fakeCache, _ string) { c.staleRows["shop-07"] = "" },
		"invalid row":    func(c *fakeCache, _ string) { c.staleRows["shop-07"] = "{" },
		"paused caching": func(c *fakeCache, _ string) { c.stop("shop-07"); c.paused = "shop-07" },
		"scaled workload": func(c *fakeCache, _ string) {
			c.kubectl("shop-07", inNamespace("scale deployment/web --replicas=3"))
			c.stop("shop-07")
		},
	} {
		withCache(t, name, func(t *testing.T, c *fakeCache) {
			oldRow := c.currentRow("shop-07")
			c.mustRollOut(t, deployStage(applyWeb("2")))
			change(c, oldRow)
			c.crash("shop-07")
			r := c.poll(t, orcaPoll, "deployment web")
			if r.healthy || r.member != "shop-07" || strings.Join(r.reads, " ") != "shop-00 shop-07" {
				t.Errorf("got %+v", r)
			}
		})
	}
	withCache(t, "new member", func(t *testing.T, c *fakeCache) {
		c.mustRollOut(t, deployStage(applyWeb("2")))
		c.addMember()
		c.kubectl("shop-20", applyWeb("2"))
		c.stop("shop-20")
		c.crash("shop-20")
		if r := c.poll(t, orcaPoll, "deployment web"); r.healthy || r.member != "shop-20" {
			t.Errorf("got %+v", r)
		}
	})
	withCache(t, "disconnected member", func(t *testing.T, c *fakeCache) {
		c.mustRollOut(t, deployStage(applyCommand(configMap("a", "1")), applyWeb("2")))
		c.setConnected("shop-07", false)
		for _, object := range []string{"deployment web", "configMap a"} {
			expectText(t, c.poll(t, orcaPoll, object).problem, "1 of 20 clusters did not respond", "shop-07")
		}
	})
}

func TestCheckHealth_ReadsAllMembersWhenInDoubt(t *testing.T) {
	for name, change := range map[string]func(t *testing.T, c *fakeCache){
		"old rollout":         func(*testing.T, *fakeCache) { time.Sleep(query.VerifiedRolloutTTL + time.Second) },
		"cache error":         func(_ *testing.T, c *fakeCache) { c.err = errors.New("the query failed") },
		"cache is wrong":      func(_ *testing.T, c *fakeCache) { c.crash("shop-00") },
		"journal has no rows": func(_ *testing.T, c *fakeCache) { clear(c.journal) },
		"later rollout without health checks": func(t *testing.T, c *fakeCache) {
			c.specs[0].ReadinessTimeout = 0
			c.mustRollOut(t, deployStage(applyWeb("2")))
		},
		"later rollout stopped": func(t *testing.T, c *fakeCache) {
			c.crash("shop-07")
			expectText(t, c.rollOut(t, deployStage(applyWeb("2"))), "rollout stopped")
		},
	} {
		withCache(t, name, func(t *testing.T, c *fakeCache) {
			c.mustRollOut(t, deployStage(applyWeb("2")))
			c.stop(registry.AccountNames(c.accounts)...) // Every row stays healthy.
			change(t, c)
			c.crash("shop-07")
			if r := c.poll(t, orcaPoll, "deployment web"); r.healthy || len(slices.Compact(r.reads)) != pollMembers {
				t.Errorf("got %+v", r)
			}
		})
	}
}
