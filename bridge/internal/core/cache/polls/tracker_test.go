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

// expect checks that there is one problem for each text, in order.
func (f *fixture) expect(texts ...string) {
	f.t.Helper()
	problems := f.Problems()
	if len(problems) != len(texts) {
		f.t.Fatalf("got the problems %q, want %q", problems, texts)
	}
	for i, p := range problems {
		if !strings.Contains(p.Text, texts[i]) || p.Fix == "" {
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
		f.expect("denied for account prod: pods denied")
		f.Record(result("prod", "jobs", Failed))
		f.Record(result("dev", "jobs", Failed))
		f.expect("fail for accounts dev, prod (dev: jobs failed)")
		f.Record(result("prod", "jobs", Succeeded))
		f.expect("fail for account dev", "denied for account prod: pods denied")
		f.Record(result("dev", "", Skipped))
		f.expect("denied for account prod")
		// The failure lasts until the account counts as not polled.
		time.Sleep(maxPollAge - time.Second)
		f.expect("denied for account prod")
		time.Sleep(2 * refreshInterval)
		f.expect("has not polled accounts dev, prod")
	})
}

func TestFailure_IsNotHiddenByDenials(t *testing.T) {
	withFixture(t, []string{"dev", "prod"}, func(f *fixture) {
		f.Record(result("prod", "pods", Failed))
		for i := range 10 * maxListsPerAccount {
			time.Sleep(time.Second)
			f.Record(result("prod", fmt.Sprint("namespace-", i), Denied))
		}
		f.expect("fail for account prod: pods failed")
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
		f.expect("fail for account prod: crds failed")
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
		f.expect("cannot reach all other bridges, and in ten minutes has seen no poll of accounts never, only-crds")
		p := f.Problems()[0]
		if !strings.Contains(p.Fix, "bridge-b") || !strings.Contains(p.Text, "of accounts ") {
			f.t.Errorf("got %#v", p)
		}
		f.isPeerDown.Store(false)
		time.Sleep(refreshInterval)
		f.expect("has not polled accounts never, only-crds")
		if got := f.gauges(); got != "denied=0 failed=0 missing=2" {
			f.t.Errorf("the gauges are %s", got)
		}
		f.Record(result("never", "pods", Succeeded))
		f.expect("has not polled account only-crds")
		time.Sleep(maxPollAge + time.Second)
		f.expect("accounts local, never, only-crds, remote")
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
		f.expect("has not polled account prod")
	})
}

func TestFailure_OnAnotherBridgeIsReportedWhileTheAccountIsConnected(t *testing.T) {
	withFixture(t, []string{"prod"}, func(f *fixture) {
		f.peer.Record(result("prod", "pods", Failed))
		time.Sleep(refreshInterval + time.Second)
		f.expect("fail for account prod: pods failed")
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
		f.expect("fail for account prod")
		f.peer.Record(result("prod", "pods", Succeeded))
		time.Sleep(2 * refreshInterval)
		f.expect()
		if problems := f.peer.Problems(); len(problems) > 0 {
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
		f.expect("5000 accounts, including cluster-0000, cluster-0001, cluster-0002, cluster-0003, cluster-0004 " +
			"(cluster-0000: éé")
		if size := proto.Size(f.peer.Report()); size > 1<<20 {
			f.t.Errorf("the report has %d bytes", size)
		}
	})
}
