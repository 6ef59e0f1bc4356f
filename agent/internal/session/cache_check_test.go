package session

import (
	"fmt"
	"math"
	"strings"
	"testing"

	"github.com/fairlead/fairlead/agent/internal/cluster"
	"github.com/fairlead/fairlead/internal/testing/must"
	"github.com/fairlead/fairlead/proto/cats"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
	"github.com/fairlead/fairlead/proto/link"
)

// cachingAgent is an agent whose account is attached at a fake bridge.
type cachingAgent struct {
	*testAgent
	pods      cluster.Sink
	peer      *fakeSession
	inventory *inventoryStream
	// report is the text of the cache problems that the bridge last received.
	report string
}

func startCachingAgent(t *testing.T) *cachingAgent {
	b := newFakeBridge(t)
	a := &cachingAgent{testAgent: startAgent(t, b.address, nil)}
	a.pods = watchPods(t, a.testAgent)
	a.pods.SetClusterInfo(&linkv1.Facts{Account: "a"})
	a.peer = b.nextSession()
	a.peer.sendWelcome(1 << 20)
	a.peer.sendAttached(1)
	a.inventory = must.Receive(t, waitTimeout, "the inventory stream", a.peer.inventory)
	ackUntil(t, a.inventory, "the digest of pods", isDigestOf("pod"))
	return a
}

// awaitReport runs checks until the report contains want, or is empty if want is. The bridge responds if isWriting.
func (a *cachingAgent) awaitReport(want string, isWriting bool) {
	a.t.Helper()
	must.Eventually(a.t, waitTimeout, fmt.Sprintf("the report %q", want), func() bool {
		for isWriting && len(a.inventory.up) > 0 {
			ackUntil(a.t, a.inventory, "a frame", func(*linkv1.InventoryUp) bool { return true })
		}
		a.checkCaches()
		for len(a.peer.up) > 0 {
			if facts := (<-a.peer.up).GetFacts(); facts != nil {
				a.report = ""
				for _, p := range facts.GetCacheProblems() {
					a.report += p.GetReasonCode() + ": " + p.GetMessage() + "\n"
				}
			}
		}
		if want == "" {
			return a.report == ""
		}
		return strings.Contains(a.report, want)
	})
}

func TestCacheCheck_ReportsOmissionUntilResourceIsDeleted(t *testing.T) {
	newService := func(name, application string) map[string]any {
		return map[string]any{"apiVersion": "v1", "kind": "Service", "metadata": map[string]any{"name": name,
			"namespace": "n", "annotations": map[string]any{"moniker.spinnaker.io/application": application}}}
	}
	invalid := newPod("invalid", "")
	invalid["spec"] = math.NaN()

	a := startCachingAgent(t)
	must.NoError(t, a.pods.Put(t.Context(), newService("first", "shop")))
	for want, resource := range map[string]map[string]any{
		"shop: in MySQL, the ID collides with the ID of applications Shop": newService("second", "Shop"),
		cats.ErrTooLong.Error(): newPod("web-"+strings.Repeat("x", 500), ""),
		"pod n/invalid":         invalid,
	} {
		must.NoError(t, a.pods.Put(t.Context(), resource))
		a.awaitReport(want, true)

		key, err := cats.KeyOf(resource)
		must.NoError(t, err)
		must.NoError(t, a.pods.Delete(t.Context(), key))
		a.awaitReport("", true)
	}
}

func TestCacheCheck_ReportsStalledAndRejectedWrite(t *testing.T) {
	a := startCachingAgent(t)
	must.NoError(t, a.pods.Put(t.Context(), newPod("web", "")))
	a.awaitReport("CacheLagging", false)
	a.awaitReport("", true)

	must.NoError(t, a.pods.Put(t.Context(), newPod("web", "second")))
	a.awaitReport("CacheLagging", false)
	a.inventory.mustSend(&linkv1.InventoryDown{Frame: &linkv1.InventoryDown_Rejected{Rejected: &linkv1.Rejected{
		Account: "a", Epoch: 1, Group: &linkv1.Group{Type: "pod"}, Key: "n/web", Reason: "over the limit"}}})
	a.awaitReport("ResourcesOmitted: the cache omits pod n/web: over the limit", true)

	must.NoError(t, a.pods.Put(t.Context(), newPod("web", "third")))
	a.awaitReport("", true)
}

func TestCacheCheck_ClearsLagOnlyAfterSustainedProgress(t *testing.T) {
	c := cacheCheck{stalledChecks: maxStalledChecks + 1, reported: []*linkv1.CacheProblem{{ReasonCode: "CacheLagging"}}}
	status := link.CacheStatus{HasChanges: true}
	for i := range minRecoveryChecks {
		if !c.isStalled() {
			t.Fatalf("the lag cleared after %d checks", i)
		}
		status.Commits++
		c.observe(status, true)
	}
	if c.isStalled() {
		t.Error("the lag outlasts sustained progress")
	}
}

func TestCacheCheck_ReportsOnlyConfirmedProblemsOfCachedAccount(t *testing.T) {
	a, _ := newAttachedAccount(t)
	for i := range maxRenderFailures + 1 {
		invalid := newPod(fmt.Sprint("invalid-", i), "")
		invalid["spec"] = math.NaN()
		must.NoError(t, a.Put(t.Context(), invalid))
	}
	if count := len(a.renderFailures); count != maxRenderFailures {
		t.Errorf("the account remembers %d failures, want %d", count, maxRenderFailures)
	}
	expectProblems := func(want int) {
		t.Helper()
		a.session.checkCaches()
		if got := a.cacheCheck.reported; len(got) != want {
			t.Errorf("reported %v, want %d problems", got, want)
		}
	}
	expectProblems(0)
	expectProblems(1)

	a.session.receiveFrame(standbyFrame("a"))
	expectProblems(1)
	expectProblems(0)
}

func TestDescribeOmissions_ReportsRejectedLink(t *testing.T) {
	a, _ := newAttachedAccount(t)
	status := link.CacheStatus{FirstRejected: &linkv1.Rejected{Reason: "the cause"}}
	if got := a.describeOmissions(status); !strings.Contains(got, "the cause") {
		t.Errorf("got %q", got)
	}
}
