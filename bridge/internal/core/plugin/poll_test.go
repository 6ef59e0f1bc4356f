package plugin

import (
	"context"
	"io"
	"net/http/httptest"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/core/cache/polls"
	"github.com/fairlead/fairlead/bridge/internal/core/operations/call"
	"github.com/fairlead/fairlead/internal/reasoncode"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// newPollingServer returns a server in polling mode that skips the account "paused".
func newPollingServer(t *testing.T, r runnerFunc) *Server {
	t.Helper()
	s := newTestServer(t, filepath.Join(t.TempDir(), "secret"), newFakeRegistry(), r)
	s.opts.Polling = &Polling{SkipReason: func(account string) string {
		return map[string]string{"paused": "caching is paused"}[account]
	}, Tracker: polls.NewTracker(polls.Options{Log: s.opts.Log})}
	return s
}

func listOf(kinds ...string) *linkv1.Operation {
	return &linkv1.Operation{Operation: &linkv1.Operation_List{List: &linkv1.List{Kinds: kinds}}}
}

func TestPoll_OmitsKindsThatTheClusterDoesNotServe(t *testing.T) {
	s := newPollingServer(t, func(ctx context.Context, _ string, op *linkv1.Operation, opts call.Options,
		output io.Writer) (*linkv1.Outcome, error) {
		if !opts.IsRepeatedRead {
			t.Error("the poll would get a history entry")
		}
		if len(op.GetList().GetKinds()) == 0 {
			t.Error("the agent got a list without kinds")
		}
		for _, kind := range op.GetList().GetKinds() {
			if strings.HasPrefix(kind, "removed") || kind == "replicaSet" {
				return doneOutcome(&linkv1.Failure{Cause: linkv1.Failure_CAUSE_UNKNOWN_KIND, Message: kind}), nil
			}
		}
		_, err := io.WriteString(output, strings.Join(op.GetList().GetKinds(), ","))
		return doneOutcome(), err
	})
	for kinds, want := range map[string]string{"pod,removedA,job,removedB": "pod,job", "removedA": ""} {
		var output strings.Builder
		outcome, err := s.runPoll(t.Context(), "prod", listOf(strings.Split(kinds, ",")...), &output)
		if err != nil || len(outcome.GetFailures()) > 0 || output.String() != want {
			t.Errorf("%s: got %q, %v and %v; want %q", kinds, output.String(), outcome, err, want)
		}
	}
	if outcome, _ := s.runPoll(t.Context(), "prod", listOf("pod", "replicaSet"), io.Discard); len(
		outcome.GetFailures()) == 0 {
		t.Error("the poll succeeded without a default kind, so Clouddriver would evict that kind")
	}
}

func TestExecute_PollsOnlyForCachingAgents(t *testing.T) {
	var sent *linkv1.List
	s := newPollingServer(t, func(_ context.Context, _ string, op *linkv1.Operation, _ call.Options,
		_ io.Writer) (*linkv1.Outcome, error) {
		sent = op.GetList()
		return doneOutcome(&linkv1.Failure{Cause: linkv1.Failure_CAUSE_SERVER, Code: 403,
			Message: "pods is forbidden: no role"}), nil
	})
	s.opts.Accounts = newFakeRegistry(newAccount("prod", "shop"), newAccount("paused"))
	e := &testEndpoint{t: t, url: "http://127.0.0.1", secretFile: s.secret.file}
	for _, c := range []struct {
		account, kind  string
		isPoll, isSent bool
	}{
		{"prod", "pod", true, true},
		{"prod", "namespace", true, true},
		{"paused", "pod", true, false},
		{"paused", "pod", false, true},
	} {
		sent = nil
		request, response := executeRequest(c.account, "-o", "json", "get", c.kind), httptest.NewRecorder()
		request["poll"] = c.isPoll
		s.Handler().ServeHTTP(response, e.newStreamRequest(t.Context(), "Execute", request))
		f := readFrame(t, response.Body)
		for f.Exit == nil {
			f = readFrame(t, response.Body)
		}

		wantPoll := c.isPoll && c.isSent
		if (sent != nil) != c.isSent || sent.GetPoll() != wantPoll {
			t.Errorf("%+v: the agent got %v", c, sent)
		}
		// Clouddriver caches the output of a denied poll, so a skipped poll would evict the account.
		if f.Exit.Code == nil || (f.Exit.Denied != nil) != wantPoll {
			t.Errorf("%+v: got the exit %+v", c, f.Exit)
		}
	}
}

func TestPoll_WaitsForASlotUnlessItIsSkipped(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var started atomic.Int32
		finish := make(chan struct{})
		s := newPollingServer(t,
			func(context.Context, string, *linkv1.Operation, call.Options, io.Writer) (*linkv1.Outcome, error) {
				started.Add(1)
				<-finish
				return doneOutcome(), nil
			})
		for range maxConcurrentPolls + 1 {
			go func() { _, _ = s.runPoll(t.Context(), "prod", listOf("pod"), io.Discard) }()
		}
		synctest.Wait()
		if n := started.Load(); n != maxConcurrentPolls {
			t.Errorf("%d polls are running, want %d", n, maxConcurrentPolls)
		}
		if _, err := s.runPoll(t.Context(), "paused", listOf("pod"), io.Discard); err == nil ||
			err.Error() != `account "paused" was not polled: caching is paused` {
			t.Errorf("unexpected error: %v", err)
		}
		close(finish)
		synctest.Wait()
		if n := started.Load(); n != maxConcurrentPolls+1 {
			t.Errorf("%d polls ran, want %d", n, maxConcurrentPolls+1)
		}
	})
}

func TestIsOnlyDenied_RejectsAnyOtherFailure(t *testing.T) {
	forbidden := &linkv1.Failure{Cause: linkv1.Failure_CAUSE_SERVER, Code: 403, Message: "pods is forbidden: no role"}
	if !isOnlyDenied(doneOutcome(forbidden, forbidden)) {
		t.Error("a poll with two forbidden kinds must be cached")
	}
	for _, outcome := range []*linkv1.Outcome{
		nil,
		doneOutcome(),
		doneOutcome(forbidden, &linkv1.Failure{Cause: linkv1.Failure_CAUSE_SERVER, Code: 500}),
		doneOutcome(&linkv1.Failure{Cause: linkv1.Failure_CAUSE_UNREACHABLE, Message: "proxy: 403 Forbidden"}),
		doneOutcome(&linkv1.Failure{Cause: linkv1.Failure_CAUSE_SERVER, Code: 403,
			Message: "<html>Forbidden (get pods)"}),
		{State: linkv1.Outcome_STATE_CANCELLED, Failures: []*linkv1.Failure{forbidden}},
	} {
		if isOnlyDenied(outcome) {
			t.Errorf("%v must not be cached", outcome)
		}
	}
}

func TestAccountToProto_LetsClouddriverPollAccountsButNotGroups(t *testing.T) {
	a := newAccount("prod", "shop")
	a.Declaration.CustomResources = []*linkv1.CustomResource{{KubernetesKind: "CronTab"}}
	a.ClusterInfo.CustomResources = []*linkv1.CustomResource{
		{KubernetesKind: "CronTab.example.com"}, {KubernetesKind: "Widget.example.com"},
	}
	for _, c := range []struct {
		polling, group bool
		threads        float64
		declared       []string
	}{{true, false, 1, []string{"CronTab.example.com"}}, {true, true, 0, nil}, {false, false, 0, nil}} {
		a.IsGroup = c.group
		m, err := accountToProto(a, c.polling, false)
		if err != nil || m.GetDefinition().AsMap()["cacheThreads"] != c.threads ||
			!slices.Equal(m.GetDeclaredCustomKinds(), c.declared) {
			t.Errorf("%+v: got %v, %v", c, m, err)
		}
	}
}

func TestPoll_FailsIfDiscoveryFailed(t *testing.T) {
	s := newPollingServer(t, func(context.Context, string, *linkv1.Operation, call.Options, io.Writer) (*linkv1.Outcome,
		error) {
		return doneOutcome(&linkv1.Failure{Cause: linkv1.Failure_CAUSE_UNKNOWN_KIND, Message: "Widget.example.com",
			DiscoveryFailed: true}), nil
	})
	if outcome, _ := s.runPoll(t.Context(), "prod", listOf("Widget.example.com"), io.Discard); len(
		outcome.GetFailures()) == 0 {
		t.Error("the poll succeeded, so Clouddriver would evict the kind")
	}
	if got := s.opts.Polling.Tracker.AccountProblem("prod"); !strings.Contains(got.Reason, "API discovery failed") {
		t.Errorf("the problem is %+v", got)
	}
}

func TestPoll_LeavesHalfOfTheCommandsToDeploys(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newPollingServer(t, func(ctx context.Context, _ string, _ *linkv1.Operation, _ call.Options,
			_ io.Writer) (*linkv1.Outcome, error) {
			<-ctx.Done()
			return nil, ctx.Err()
		})
		ctx, cancel := context.WithCancel(t.Context())
		for range maxConcurrentOperations / 2 {
			go func() { _, _ = s.runPoll(ctx, "waiting", listOf("pod"), io.Discard) }()
		}
		synctest.Wait()
		if _, err := s.runPoll(ctx, "prod", listOf("pod"), io.Discard); err == nil ||
			!strings.Contains(err.Error(), "polls are already waiting") {
			t.Errorf("unexpected error: %v", err)
		}
		cancel()
		synctest.Wait()
		if got := s.opts.Polling.Tracker.AccountProblem("prod"); got.Code != reasoncode.PollsFailed {
			t.Errorf("the rejected poll has the problem %+v", got)
		}
		if got := s.opts.Polling.Tracker.AccountProblem("waiting"); got.Code != "" {
			t.Errorf("the canceled polls have the problem %+v", got)
		}
	})
}

func TestPoll_FailingAccountDoesNotDelayOthers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newPollingServer(t, func(ctx context.Context, account string, _ *linkv1.Operation, _ call.Options,
			_ io.Writer) (*linkv1.Outcome, error) {
			if account == "hanging" {
				<-ctx.Done()
				return nil, ctx.Err()
			}
			return doneOutcome(), nil
		})
		_, _ = s.runPoll(t.Context(), "hanging", listOf("pod"), io.Discard)
		for range maxConcurrentPolls {
			go func() { _, _ = s.runPoll(t.Context(), "hanging", listOf("pod"), io.Discard) }()
		}
		synctest.Wait()
		start := time.Now()
		if _, err := s.runPoll(t.Context(), "prod", listOf("pod"), io.Discard); err != nil || time.Since(start) > 0 {
			t.Errorf("the poll waited %s and returned %v", time.Since(start), err)
		}
	})
}

func TestPollProblem_ShowsEachLineOnceWithTheFix(t *testing.T) {
	denied := &linkv1.Failure{Cause: linkv1.Failure_CAUSE_SERVER, Code: 403, Reason: "Forbidden",
		Message: "pods is forbidden: no access"}
	s := newPollingServer(t, func(context.Context, string, *linkv1.Operation, call.Options, io.Writer) (*linkv1.Outcome,
		error) {
		return doneOutcome(denied, denied, denied), nil
	})
	_, _ = s.runPoll(t.Context(), "namespaced", listOf("customResourceDefinition"), io.Discard)
	_, _ = s.runPoll(t.Context(), "prod", listOf("pod"), io.Discard)
	got := s.opts.Polling.Tracker.AccountProblem("prod")
	if got.Code != reasoncode.PollsDenied || strings.Count(got.Text, "no access") != 1 ||
		!strings.Contains(got.Fix, "omitKinds") {
		t.Errorf("the problem is %+v", got)
	}
	if got := s.opts.Polling.Tracker.AccountProblem("namespaced"); got.Code != "" {
		t.Errorf("the denied list of CRDs has the problem %+v", got)
	}
}
