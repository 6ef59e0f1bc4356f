package plugin

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/core/operations/call"
	"github.com/fairlead/fairlead/internal/backoff"
	"github.com/fairlead/fairlead/internal/testing/must"
	clouddriverv1 "github.com/fairlead/fairlead/proto/gen/fairlead/clouddriver/v1"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// fakeGroups records its calls.
type fakeGroups struct {
	GroupRunner

	calls    []string
	duration time.Duration
	scope    call.ReadScope
	err      error
}

func (g *fakeGroups) Rollout(ctx context.Context, request *clouddriverv1.RolloutRequest,
	send func(*clouddriverv1.RolloutResponse)) error {
	g.calls = append(g.calls, fmt.Sprint(request.GetId(), " ", call.CallerOf(ctx)))
	if err := backoff.Sleep(ctx, g.duration); err != nil {
		return err
	}
	send(&clouddriverv1.RolloutResponse{Log: "progress"})
	return g.err
}

func (g *fakeGroups) PlanningRead(_ context.Context, group string, planning *clouddriverv1.Planning,
	op *linkv1.Operation, _ io.Writer) (*linkv1.Outcome, call.ReadScope, error) {
	g.calls = append(g.calls, group+" "+planning.GetMember()+" "+op.GetCaller().GetUser())
	return doneOutcome(), g.scope, g.err
}

func (g *fakeGroups) MarkTasksPolled(_ context.Context, tasks []string) error {
	g.calls = append(g.calls, tasks...)
	return g.err
}

func (g *fakeGroups) ReportStage(context.Context, *clouddriverv1.ReportStageRequest) error {
	return g.err
}

func (g *fakeGroups) ListOverdueStages(context.Context) (*clouddriverv1.ListOverdueStagesResponse, error) {
	return &clouddriverv1.ListOverdueStagesResponse{}, g.err
}

// serveGroups sends one request to a server without a network.
func serveGroups(t *testing.T, groups GroupRunner,
	request func(*testEndpoint) *http.Request) *httptest.ResponseRecorder {
	t.Helper()
	e := &testEndpoint{t: t, url: "http://127.0.0.1", secretFile: filepath.Join(t.TempDir(), "secret")}
	s, response := newTestServer(t, e.secretFile, newFakeRegistry(newAccount("shops")), nil), httptest.NewRecorder()
	s.opts.Groups = groups
	s.Handler().ServeHTTP(response, request(e))
	return response
}

// streamGroups returns the number of frames of a streaming call, and its error code.
func streamGroups(t *testing.T, groups GroupRunner, procedure string, message map[string]any) (frames int,
	code string) {
	t.Helper()
	response := serveGroups(t, groups, func(e *testEndpoint) *http.Request {
		return e.newStreamRequest(t.Context(), procedure, message)
	})
	for ; ; frames++ {
		switch f := readFrame(t, response.Body); {
		case f.Error != nil:
			return frames, f.Error.Code
		case f.end:
			return frames, ""
		}
	}
}

func TestRollout_ValidatesID(t *testing.T) {
	longest := strings.Repeat("x", maxRolloutIDLength)
	for id, want := range map[string]string{"": "invalid_argument", longest + "x": "invalid_argument", longest: ""} {
		groups := &fakeGroups{}
		_, code := streamGroups(t, groups, "Rollout", map[string]any{"id": id, "user": "ada", "execution": "01X",
			"application": "shop", "access": map[string]any{"admin": true}})
		if code != want || want != "" && len(groups.calls) > 0 {
			t.Errorf("ID %q: got code %q and calls %v, want %q", id, code, groups.calls, want)
		}
		if got := strings.Join(groups.calls, ","); want == "" && got != id+" {ada 01X shop  admin:true false false}" {
			t.Errorf("got the call %q, want the ID and the caller", got)
		}
	}
}

func TestRollout_ReportsErrorAsRetryable(t *testing.T) {
	groups := &fakeGroups{err: errors.New("the database is unavailable")}
	if _, code := streamGroups(t, groups, "Rollout", map[string]any{"id": "1"}); code != "unavailable" {
		t.Errorf("got code %q, want unavailable", code)
	}
}

func TestRollout_SendsKeepAliveFrames(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		groups := &fakeGroups{duration: 3*keepAliveInterval + keepAliveInterval/2}
		if frames, code := streamGroups(t, groups, "Rollout", map[string]any{"id": "1"}); frames != 5 || code != "" {
			t.Errorf("got %d frames and code %q, want a first frame, three keep-alives and the log line", frames, code)
		}
	})
}

func TestRollout_MovesToAnotherBridgeAtShutdown(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e := &testEndpoint{t: t, url: "http://127.0.0.1", secretFile: filepath.Join(t.TempDir(), "secret")}
		s, response := newTestServer(t, e.secretFile, newFakeRegistry(), nil), httptest.NewRecorder()
		s.opts.Groups = &fakeGroups{duration: time.Hour}
		close(s.stopping)
		s.Handler().ServeHTTP(response, e.newStreamRequest(t.Context(), "Rollout", map[string]any{"id": "1"}))
		readFrame(t, response.Body) // Skip the first keep-alive frame.
		if f := readFrame(t, response.Body); f.Error == nil || f.Error.Code != "unavailable" {
			t.Errorf("got %+v, want a retryable error", f)
		}
	})
}

func TestReportTaskPolls_ValidatesTasks(t *testing.T) {
	longest := strings.Repeat("x", maxTaskIDLength)
	for _, c := range []struct {
		task          string
		err           error
		status, calls int
	}{
		{longest, nil, http.StatusOK, 2},
		{"", nil, http.StatusBadRequest, 0},
		{longest + "x", nil, http.StatusBadRequest, 0},
		{"b", errors.New("the database is unavailable"), http.StatusServiceUnavailable, 2},
	} {
		groups := &fakeGroups{err: c.err}
		response := serveGroups(t, groups, func(e *testEndpoint) *http.Request {
			return e.newRequest(t.Context(), http.MethodPost, "ReportTaskPolls", "application/json",
				fmt.Appendf(nil, `{"tasks":["a",%q]}`, c.task))
		})
		if response.Code != c.status || len(groups.calls) != c.calls {
			t.Errorf("task %q: got status %d and tasks %v, want %d", c.task, response.Code, groups.calls, c.status)
		}
	}
}

func TestExecute_PlanningReadsButNeverWrites(t *testing.T) {
	for _, c := range []struct {
		command    string
		scope      call.ReadScope
		call, want string
	}{
		{"-o json get pod a", call.ReadScopeMerged, "shops shop-1 ada", `"shared"`},
		{"-o json get pod a", call.ReadScopeMemberRequired, "shops shop-1 ada", `"needsMember"`},
		{"delete pod a", call.ReadScopeMember, "", `"code"`},
	} {
		groups, message := &fakeGroups{scope: c.scope}, executeRequest("shops", strings.Fields(c.command)...)
		message["planning"], message["user"] = map[string]any{"member": "shop-1"}, "ada"
		body, err := io.ReadAll(serveGroups(t, groups, func(e *testEndpoint) *http.Request {
			return e.newStreamRequest(t.Context(), "Execute", message)
		}).Body)
		must.NoError(t, err)
		if strings.Join(groups.calls, ",") != c.call || !strings.Contains(string(body), c.want) {
			t.Errorf("%s: got calls %v and %q, want %q and %s", c.command, groups.calls, body, c.call, c.want)
		}
	}
}
