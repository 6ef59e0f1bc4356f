package polls

import (
	"context"
	"fmt"
	"log/slog"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"google.golang.org/protobuf/proto"
	"k8s.io/apimachinery/pkg/util/sets"

	"github.com/fairlead/fairlead/internal/testing/must"
	peerv1 "github.com/fairlead/fairlead/proto/gen/fairlead/peer/v1"
)

// fixture is a running tracker. peer is the tracker of another bridge, which responds unless isPeerDown is set.
type fixture struct {
	*Tracker

	t          *testing.T
	peer       *Tracker
	isPeerDown atomic.Bool
	expected   atomic.Value
	registry   *prometheus.Registry
}

func withFixture(t *testing.T, expected []string, test func(f *fixture)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		log := slog.New(slog.DiscardHandler)
		f := &fixture{t: t, registry: prometheus.NewRegistry()}
		f.expected.Store(expected)
		listAccounts := func() map[string]bool {
			accounts := map[string]bool{}
			for _, name := range f.expected.Load().([]string) {
				accounts[name] = name != "without-kinds"
			}
			return accounts
		}
		query := func(other **Tracker) func(context.Context) ([]*peerv1.PollsResponse, []string) {
			return func(context.Context) ([]*peerv1.PollsResponse, []string) {
				if f.isPeerDown.Load() {
					return nil, []string{"bridge-b"}
				}
				return []*peerv1.PollsResponse{(*other).Report()}, nil
			}
		}
		f.Tracker = NewTracker(Options{Log: log, Metrics: f.registry, ListAccounts: listAccounts,
			QueryPeers: query(&f.peer)})
		f.peer = NewTracker(Options{Log: log, ListAccounts: listAccounts, QueryPeers: query(&f.Tracker)})
		go func() { _ = f.Run(t.Context()) }()
		go func() { _ = f.peer.Run(t.Context()) }()
		synctest.Wait()
		test(f)
	})
}

// describeProblems returns the problem of each account that a tracker knows, sorted by name.
func describeProblems(t *Tracker) (problems []string) {
	t.mu.Lock()
	names := sets.KeySet(t.results).Union(sets.KeySet(t.waitingSince))
	t.mu.Unlock()
	for _, name := range sets.List(names) {
		if p := t.AccountProblem(name); p.Text != "" {
			problems = append(problems, fmt.Sprintf("%s %s: %s (fix: %s)", p.Summary, name, p.Reason, p.Fix))
		}
	}
	return problems
}

// expect checks that there is one account with a problem for each text, in the order of their names.
func (f *fixture) expect(texts ...string) {
	f.t.Helper()
	problems := describeProblems(f.Tracker)
	if len(problems) != len(texts) {
		f.t.Fatalf("got the problems %q, want %q", problems, texts)
	}
	for i, p := range problems {
		if !strings.Contains(p, texts[i]) || strings.HasSuffix(p, "(fix: )") {
			f.t.Errorf("got the problem %q, want %q and a fix", p, texts[i])
		}
	}
}

func (f *fixture) gauges() string {
	families, err := f.registry.Gather()
	must.NoError(f.t, err)
	var series []string
	for _, family := range families {
		for _, m := range family.GetMetric() {
			if family.GetName() == "fairlead_bridge_poll_problem_accounts" {
				series = append(series, fmt.Sprint(m.GetLabel()[0].GetValue(), "=", m.GetGauge().GetValue()))
			}
		}
	}
	return strings.Join(series, " ")
}

func result(account, list string, outcome Outcome) Result {
	return Result{Account: account, List: list, IsCRDList: list == "crds", Outcome: outcome,
		Reason: list + " " + string(outcome)}
}

func TestFailure_LastsUntilTheSameListSucceeds(t *testing.T) {
	withFixture(t, []string{"dev", "prod"}, func(f *fixture) {
		f.Record(result("prod", "pods", Denied))
		f.Record(result("prod", "jobs", Succeeded))
		f.expect("denied for prod: pods denied")
		f.Record(result("prod", "jobs", Failed))
		f.Record(result("dev", "jobs", Failed))
		f.expect("fail for dev: jobs failed", "fail for prod: jobs failed")
		f.Record(result("prod", "jobs", Succeeded))
		f.expect("fail for dev", "denied for prod: pods denied")
		f.Record(result("dev", "", Skipped))
		f.expect("denied for prod")
		// The failure lasts until the account counts as not polled.
		time.Sleep(maxPollAge - time.Second)
		f.expect("denied for prod")
		time.Sleep(2 * refreshInterval)
		f.expect("has not polled dev", "has not polled prod")
	})
}

func TestFailure_IsNotHiddenByDenials(t *testing.T) {
	withFixture(t, []string{"dev", "prod"}, func(f *fixture) {
		f.Record(result("prod", "pods", Failed))
		for i := range 10 * maxListsPerAccount {
			time.Sleep(time.Second)
			f.Record(result("prod", fmt.Sprint("namespace-", i), Denied))
		}
		f.expect("fail for prod: pods failed")
		if n := len(f.results["prod"]); n != maxListsPerAccount || !f.IsFailing("prod") {
			f.t.Errorf("%d lists are kept, and IsFailing is %v", n, f.IsFailing("prod"))
		}
	})
}

func TestAccountProblem_IsOutdatedUnlessDenied(t *testing.T) {
	withFixture(t, []string{"dev", "prod"}, func(f *fixture) {
		expect := func(account, text string, isOutdated bool) {
			f.t.Helper()
			got := f.AccountProblem(account)
			if !strings.Contains(got.Text, text) || (got.Text == "") != (text == "") || got.IsOutdated != isOutdated {
				f.t.Errorf("%s: got %+v, want %q and %v", account, got, text, isOutdated)
			}
		}
		f.Record(result("prod", "services", Denied))
		expect("prod", "denied", false)
		f.Record(result("prod", "pods", Failed))
		expect("prod", "pods failed", true)
		expect("dev", "", false)
		time.Sleep(maxPollAge + 2*refreshInterval)
		expect("dev", "no poll", true)
	})
}

func TestRecovery_IsNotEvictedByDenials(t *testing.T) {
	results, start := listResults{}, time.Now()
	failure := listResult{outcome: Failed, at: start}
	results.put(0, failure)
	results.put(0, listResult{outcome: Succeeded, at: start.Add(time.Second)})
	for list := range uint64(2 * maxListsPerAccount) {
		results.put(list+1, listResult{outcome: Denied, at: start.Add(2 * time.Second)})
	}
	results.put(0, failure) // Another bridge reports the old failure again.
	if worst := results.worst(); worst.outcome != Denied {
		t.Errorf("the worst result is %v, want a denial", worst.outcome)
	}
}

func TestCRDList_IsReportedUnlessDenied(t *testing.T) {
	withFixture(t, []string{"dev", "prod"}, func(f *fixture) {
		f.Record(result("prod", "crds", Failed))
		f.expect("fail for prod: crds failed")
		f.Record(result("prod", "crds", Denied))
		f.expect()
	})
}

func TestMissingPoll_CountsThePollsOfAllBridges(t *testing.T) {
	withFixture(t, []string{"local", "remote", "only-crds", "never", "without-kinds"}, func(f *fixture) {
		time.Sleep(maxPollAge - time.Minute)
		f.expect()
		f.Record(result("local", "pods", Succeeded))
		f.Record(result("only-crds", "crds", Succeeded))
		f.peer.Record(result("remote", "pods", Succeeded))
		time.Sleep(refreshInterval + time.Second)
		f.isPeerDown.Store(true)
		time.Sleep(time.Minute)
		f.expect("cannot reach all other bridges, and in ten minutes has seen no poll of never",
			"seen no poll of only-crds")
		if p := f.AccountProblem("never"); !strings.Contains(p.Fix, "bridge-b") {
			f.t.Errorf("got %#v", p)
		}
		f.isPeerDown.Store(false)
		time.Sleep(refreshInterval)
		f.expect("has not polled never", "has not polled only-crds")
		if got := f.gauges(); got != "denied=0 failed=0 missing=2" {
			f.t.Errorf("the gauges are %s", got)
		}
		f.Record(result("never", "pods", Succeeded))
		f.expect("has not polled only-crds")
		time.Sleep(maxPollAge + time.Second)
		f.expect("polled local", "polled never", "polled only-crds", "polled remote")
	})
}

func TestMissingPoll_StartsOverAfterAReconnect(t *testing.T) {
	withFixture(t, []string{"prod"}, func(f *fixture) {
		f.expected.Store([]string{})
		time.Sleep(2 * maxPollAge)
		f.expect()
		f.expected.Store([]string{"prod"})
		time.Sleep(maxPollAge - time.Minute)
		f.expect()
		time.Sleep(2 * time.Minute)
		f.expect("has not polled prod")
	})
}

func TestFailure_OnAnotherBridgeIsReportedWhileTheAccountIsConnected(t *testing.T) {
	withFixture(t, []string{"prod"}, func(f *fixture) {
		f.peer.Record(result("prod", "pods", Failed))
		time.Sleep(refreshInterval + time.Second)
		f.expect("fail for prod: pods failed")
		f.expected.Store([]string{})
		time.Sleep(refreshInterval)
		f.expect()
	})
}

func TestFailure_EndsWithASuccessOnAnotherBridge(t *testing.T) {
	withFixture(t, []string{"prod"}, func(f *fixture) {
		f.Record(result("prod", "pods", Failed))
		time.Sleep(refreshInterval + time.Second)
		f.peer.Record(result("prod", "jobs", Succeeded))
		time.Sleep(refreshInterval)
		f.expect("fail for prod")
		f.peer.Record(result("prod", "pods", Succeeded))
		time.Sleep(2 * refreshInterval)
		f.expect()
		if problems := describeProblems(f.peer); len(problems) > 0 {
			f.t.Errorf("the other bridge has the problems %q", problems)
		}
	})
}

func TestReport_StaysSmallInALargeOutage(t *testing.T) {
	var names []string
	reason := strings.Repeat("é", 1000)
	for i := range 5000 {
		names = append(names, fmt.Sprintf("cluster-%04d", i))
	}
	withFixture(t, names, func(f *fixture) {
		for _, name := range names {
			for list := range maxListsPerAccount {
				f.peer.Record(Result{Account: name, List: fmt.Sprint(list), Outcome: Failed, Reason: reason})
			}
		}
		time.Sleep(refreshInterval + time.Second)
		problems := describeProblems(f.Tracker)
		if len(problems) != len(names) || !strings.Contains(problems[0], "fail for cluster-0000: éé") {
			f.t.Fatalf("got %d problems, want a failure with its reason for each account", len(problems))
		}
		if size := proto.Size(f.peer.Report()); size > 1<<20 {
			f.t.Errorf("the report has %d bytes", size)
		}
	})
}
