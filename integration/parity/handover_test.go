package parity

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"testing"
	"time"

	"connectrpc.com/connect"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/fairlead/fairlead/integration/internal/accountview"
	"github.com/fairlead/fairlead/internal/testing/must"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
	"github.com/fairlead/fairlead/testenv"
)

// testReleaseAndResume releases an agent account to Clouddriver's own polling, and then resumes it. After each
// handover, no row of the previous owner may remain, and the views must match those of an account that Clouddriver has
// always polled.
func testReleaseAndResume(t *testing.T, s *suite) {
	ctx := must.Context(t, 5*time.Minute)
	admin, err := s.Bridges[0].AdminClient()
	must.NoError(t, err)
	handover := *s
	handover.pairs = []accountPair{{stock: s.pairs[0].stock, agent: handoverAccount}}

	s.awaitOwner(ctx, t, "the agent's", s.checkAgentOwnsRows)
	released, err := admin.ReleaseAccount(ctx,
		connect.NewRequest(&adminv1.ReleaseAccountRequest{Name: handoverAccount}))
	must.NoError(t, err)
	if got := released.Msg.GetBuiltInReturn(); got != "confirmed" {
		t.Errorf("the return is %q, want it confirmed", got)
	}
	stateBefore, _, err := s.readClusterState(ctx)
	must.NoError(t, err)
	s.awaitOwner(ctx, t, "Clouddriver's", s.awaitStockPoll)
	s.awaitOwner(ctx, t, "free of the agent's rows", func(ctx context.Context) error {
		rows, err := s.countRowsByWriter(ctx, handoverAccount+"/%[1/1]")
		if len(rows) > 0 {
			return fmt.Errorf("agent rows and links remain after Clouddriver's poll: %v", rows)
		}
		return err
	})
	all, custom, err := s.readClusterState(ctx)
	must.NoError(t, err)
	want := s.pairs[0].expectedRows(all, custom)
	got, err := s.cachedVersions(ctx, handoverAccount)
	must.NoError(t, err)
	// No row may be missing or orphaned. Each must match the cluster either before or after the cycle.
	before := s.pairs[0].expectedRows(stateBefore, custom)
	for id, version := range want {
		if got[id] != version.resource && (got[id] == "" || got[id] != before[id].resource) {
			t.Errorf("after Clouddriver's first cycle %s is at version %q in the rows; in the cluster it was at %q before and is at %q", id, got[id], before[id], version)
		}
	}
	for id := range got {
		if _, found := want[id]; !found {
			t.Errorf("after Clouddriver's first cycle the rows have %s and the cluster does not", id)
		}
	}
	handover.compareSample(t, "released")

	_, err = admin.ResumeAccount(ctx, connect.NewRequest(&adminv1.ResumeAccountRequest{Name: handoverAccount}))
	must.NoError(t, err)
	s.awaitOwner(ctx, t, "the agent's again", s.checkAgentOwnsRows)
	handover.compareSample(t, "resumed")
}

func (s *suite) awaitOwner(ctx context.Context, t *testing.T, owner string, check func(context.Context) error) {
	t.Helper()
	began := time.Now()
	waitCtx, cancel := context.WithTimeout(ctx, 2*time.Minute)
	defer cancel()
	if err := testenv.Wait(waitCtx, check); err != nil {
		t.Fatalf("account %s does not become %s: %v", handoverAccount, owner, err)
	}
	t.Logf("account %s is %s after %s", handoverAccount, owner, time.Since(began).Round(time.Millisecond))
}

// checkAgentOwnsRows returns an error unless the handover account's rows match the cluster and were all written by the
// agent.
func (s *suite) checkAgentOwnsRows(ctx context.Context) error {
	if rows, err := s.countRowsByWriter(ctx, handoverAccount+"/%/2]"); err != nil || len(rows) > 0 {
		return errors.Join(err, fmt.Errorf("rows of Clouddriver's polling: %v", rows))
	}
	all, custom, err := s.readClusterState(ctx)
	if err != nil {
		return err
	}
	return s.checkRows(ctx, handoverAccount, s.pairs[0].expectedRows(all, custom), true)
}

// awaitStockPoll waits until both of Clouddriver's caching agents have polled the handover account.
func (s *suite) awaitStockPoll(ctx context.Context) error {
	agents, err := s.pollStates(ctx, handoverAccount)
	if err != nil {
		return err
	}
	if len(agents) < handoverCacheThreads {
		return fmt.Errorf("%d of %d agents of Clouddriver's run: %v", len(agents), handoverCacheThreads, agents)
	}
	return s.runPoll(ctx, handoverAccount)
}

// compareSample compares a sample of the views of the suite's pairs. A sample is enough, because all rows have already
// been compared.
func (s *suite) compareSample(t *testing.T, name string) {
	t.Helper()
	must.NoError(t, s.runPoll(t.Context(), s.pairs[0].stock))
	const part = 4
	c := s.crawl(t, part, 0)
	total := viewCounts{}
	for _, n := range c.counts {
		total.add(*n)
	}
	t.Logf("%s: views compared / with content / different: %s", name, total.String())
	c.reportDifferences(t, 10)
	if total.withContent < minViews/part {
		t.Errorf("%s: %d views with content are fewer than %d", name, total.withContent, minViews/part)
	}
}

// countRowsByWriter counts, for each table, the rows and links whose caching agent matches a LIKE pattern.
func (s *suite) countRowsByWriter(ctx context.Context, agents string) (map[string]int, error) {
	found := map[string]int{}
	for condition, links := range map[string]bool{"agent LIKE ?": false, "rel_agent LIKE CONCAT('%:', ?)": true} {
		tables, err := s.cacheTables(ctx, links)
		if err != nil {
			return nil, err
		}
		for _, table := range tables {
			var n int
			if err := s.db.QueryRowContext(ctx, "SELECT COUNT(*) FROM `"+table+"` WHERE "+condition,
				agents).Scan(&n); err != nil {
				return nil, err
			}
			if n > 0 {
				found[table] = n
			}
		}
	}
	return found, nil
}

// testEvictedApplication checks that an application's row is restored after Clouddriver deletes it for all accounts.
// That happens when a polled account loses the application, because SqlCache.evictAll deletes by ID. The agent account
// still has the application through a ConfigMap, which the polled account does not cache.
func testEvictedApplication(t *testing.T, s *suite) {
	ctx := must.Context(t, 3*time.Minute)
	const app = "evictee"
	object := func(version, kind string) *unstructured.Unstructured {
		return &unstructured.Unstructured{Object: map[string]any{
			"apiVersion": version, "kind": kind,
			"metadata": map[string]any{"name": "evictee", "namespace": "parity",
				"annotations": map[string]any{applicationAnnotation: app}},
		}}
	}
	policy := object("networking.k8s.io/v1", "NetworkPolicy")
	policy.Object["spec"] = map[string]any{"podSelector": map[string]any{}}
	must.NoError(t, s.cluster.Create(ctx, []*unstructured.Unstructured{policy, object("v1", "ConfigMap")}))
	stock := s.pairs[0].stock
	must.NoError(t, testenv.Wait(ctx, func(ctx context.Context) error {
		_, rowErr := s.applicationUpdatedAt(ctx, allKindsAccount, app)
		return rowErr
	}))
	must.NoError(t, s.runPoll(ctx, stock))
	if _, err := s.applicationUpdatedAt(ctx, stock, app); err != nil {
		t.Fatal(err)
	}
	before, err := s.applicationUpdatedAt(ctx, allKindsAccount, app)
	must.NoError(t, err)
	must.NoError(t, s.deleteObject(ctx, refOf(policy), false))
	must.NoError(t, s.runPoll(ctx, stock))
	if _, err := s.applicationUpdatedAt(ctx, stock, app); err == nil {
		t.Fatal("Clouddriver's account has the application still")
	}
	began := time.Now()
	must.NoError(t, testenv.Wait(ctx, func(ctx context.Context) error {
		after, err := s.applicationUpdatedAt(ctx, allKindsAccount, app)
		if err == nil && after == before {
			err = errors.New("the row was never deleted")
		}
		return err
	}))
	t.Logf("the application was there again %s after Clouddriver deleted it", time.Since(began).Round(time.Millisecond))
	response, err := s.get(ctx, "/applications/"+app+"/rawResources")
	must.NoError(t, err)
	part, _ := s.projection(allKindsAccount, true).Apply(response)
	if accountview.IsEmpty(part) {
		t.Error("the view of the application is empty")
	}
}

// applicationUpdatedAt returns the time at which an application's row was written, in milliseconds.
func (s *suite) applicationUpdatedAt(ctx context.Context, account, app string) (updatedAt int64, err error) {
	err = s.db.QueryRowContext(ctx, "SELECT last_updated FROM cats_v1_applications WHERE id = ? AND agent = ?",
		"kubernetes.v2:logical:applications:"+app, account+"/KubernetesCoreCachingAgent[1/1]").Scan(&updatedAt)
	if errors.Is(err, sql.ErrNoRows) {
		err = fmt.Errorf("account %s has no row of application %s", account, app)
	}
	return updatedAt, err
}

// allowHandover lets the agent replace the handover account. It returns an error until Clouddriver has switched.
func (s *suite) allowHandover(ctx context.Context) error {
	admin, err := s.Bridges[0].AdminClient()
	if err != nil {
		return err
	}
	request := connect.NewRequest(&adminv1.AllowReplacementRequest{Name: handoverAccount, Approve: []string{"kinds"}})
	if _, err := admin.AllowReplacement(ctx, request); err != nil {
		return err
	}
	var account struct{ CacheThreads int }
	if err := s.REST().Get(ctx, "/credentials/"+handoverAccount, &account); err != nil || account.CacheThreads == 0 {
		return err
	}
	return fmt.Errorf("the built-in provider still serves account %s", handoverAccount)
}
