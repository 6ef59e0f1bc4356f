package pluginapi

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"connectrpc.com/connect"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"

	"github.com/fairlead/fairlead/bridge/internal/core/operations/call"
	"github.com/fairlead/fairlead/bridge/internal/core/plugin"
	"github.com/fairlead/fairlead/internal/backoff"
	"github.com/fairlead/fairlead/internal/testing/must"
	clouddriverv1 "github.com/fairlead/fairlead/proto/gen/fairlead/clouddriver/v1"
	"github.com/fairlead/fairlead/proto/gen/fairlead/clouddriver/v1/clouddriverv1connect"
)

// fakeGroups records its calls.
type fakeGroups struct {
	calls    []string
	duration time.Duration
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

// fakeServer has room for every operation, unless it has reserveErr.
type fakeServer struct {
	stopping   chan struct{}
	reserveErr error
}

func (s fakeServer) ReserveOperation() (release func(), err error) { return func() {}, s.reserveErr }

func (s fakeServer) Stopping() <-chan struct{} { return s.stopping }

// recordingClient calls a handler without a network, so that it works with synctest.
type recordingClient struct{ handler http.Handler }

func (c recordingClient) Do(request *http.Request) (*http.Response, error) {
	recorder := httptest.NewRecorder()
	c.handler.ServeHTTP(recorder, request)
	return recorder.Result(), nil
}

// callRollout returns the number of frames of a call, and its error.
func callRollout(t *testing.T, h *Handler, request *clouddriverv1.RolloutRequest) (frames int, err error) {
	t.Helper()
	const procedure = clouddriverv1connect.ClouddriverServiceRolloutProcedure
	client := connect.NewClient[clouddriverv1.RolloutRequest, clouddriverv1.RolloutResponse](
		recordingClient{connect.NewServerStreamHandler(procedure, h.Rollout)}, "http://127.0.0.1"+procedure)
	stream, err := client.CallServerStream(t.Context(), connect.NewRequest(request))
	must.NoError(t, err)
	defer func() { _ = stream.Close() }()

	for stream.Receive() {
		frames++
	}
	return frames, stream.Err()
}

func newHandler(groups *fakeGroups) *Handler { return &Handler{Server: fakeServer{}, Rollouts: groups} }

func TestRollout_RejectsInvalidID(t *testing.T) {
	for _, id := range []string{"", strings.Repeat("x", maxRolloutIDLength+1)} {
		groups := &fakeGroups{}
		_, err := callRollout(t, newHandler(groups), &clouddriverv1.RolloutRequest{Id: id})
		if connect.CodeOf(err) != connect.CodeInvalidArgument || len(groups.calls) > 0 {
			t.Errorf("ID %q: got %v and the calls %v", id, err, groups.calls)
		}
	}
}

func TestRollout_PassesIDAndCaller(t *testing.T) {
	groups := &fakeGroups{}
	id := strings.Repeat("x", maxRolloutIDLength)
	_, err := callRollout(t, newHandler(groups), &clouddriverv1.RolloutRequest{Id: id, User: "ada", Execution: "01X",
		Application: "shop", Access: &clouddriverv1.UserAccess{Admin: true}})
	must.NoError(t, err)
	if got := strings.Join(groups.calls, ","); got != id+" {ada 01X shop  admin:true false false}" {
		t.Errorf("got the call %q, want the ID and the caller", got)
	}
}

func TestRollout_ReportsErrorAsRetryable(t *testing.T) {
	groups := &fakeGroups{err: errors.New("the database is unavailable")}
	_, err := callRollout(t, newHandler(groups), &clouddriverv1.RolloutRequest{Id: "1"})
	if connect.CodeOf(err) != connect.CodeUnavailable {
		t.Errorf("got %v, want a retryable error", err)
	}
}

func TestRollout_SendsKeepAliveFrames(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		groups := &fakeGroups{duration: 3*plugin.KeepAliveInterval + plugin.KeepAliveInterval/2}
		frames, err := callRollout(t, newHandler(groups), &clouddriverv1.RolloutRequest{Id: "1"})
		if frames != 5 || err != nil {
			t.Errorf("got %d frames and %v, want a first frame, three keep-alives and the log line", frames, err)
		}
	})
}

func TestRollout_MovesToAnotherBridgeAtShutdown(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server := fakeServer{stopping: make(chan struct{})}
		close(server.stopping)
		h := &Handler{Server: server, Rollouts: &fakeGroups{duration: time.Hour}}
		frames, err := callRollout(t, h, &clouddriverv1.RolloutRequest{Id: "1"})
		if frames != 1 || connect.CodeOf(err) != connect.CodeUnavailable {
			t.Errorf("got %d frames and %v, want a first frame and a retryable error", frames, err)
		}
	})
}

func TestReportTaskPolls_ValidatesTasks(t *testing.T) {
	longest := strings.Repeat("x", plugin.MaxTaskIDLength)
	for _, c := range []struct {
		task  string
		err   error
		want  connect.Code
		calls int
	}{
		{longest, nil, connect.CodeOf(nil), 2},
		{"", nil, connect.CodeInvalidArgument, 0},
		{longest + "x", nil, connect.CodeInvalidArgument, 0},
		{"b", errors.New("the database is unavailable"), connect.CodeUnavailable, 2},
	} {
		groups := &fakeGroups{err: c.err}
		request := &clouddriverv1.ReportTaskPollsRequest{Tasks: []string{"a", c.task}}
		_, err := newHandler(groups).ReportTaskPolls(t.Context(), connect.NewRequest(request))
		if connect.CodeOf(err) != c.want || len(groups.calls) != c.calls {
			t.Errorf("task %q: got %v and the tasks %v, want %s", c.task, err, groups.calls, c.want)
		}
	}
}

func TestRollout_StartsNothingWithoutOperationSlot(t *testing.T) {
	groups := &fakeGroups{}
	h := &Handler{Server: fakeServer{reserveErr: io.EOF}, Rollouts: groups}
	frames, err := callRollout(t, h, &clouddriverv1.RolloutRequest{Id: "1"})
	if frames != 0 || connect.CodeOf(err) != connect.CodeUnavailable || len(groups.calls) > 0 {
		t.Errorf("got %d frames, %v and the calls %v", frames, err, groups.calls)
	}
}

// codeOf calls a procedure with a request in JSON, and returns the code of its error.
func codeOf[Request, Response any](t *testing.T, body string,
	procedure func(context.Context, *connect.Request[Request]) (*connect.Response[Response], error)) connect.Code {
	t.Helper()
	request := new(Request)
	must.NoError(t, protojson.Unmarshal([]byte(body), any(request).(proto.Message)))
	_, err := procedure(t.Context(), connect.NewRequest(request))
	return connect.CodeOf(err)
}

func TestHandler_RejectsInvalidAndFailedCalls(t *testing.T) {
	const invalid, unavailable = connect.CodeInvalidArgument, connect.CodeUnavailable
	h := newHandler(&fakeGroups{err: io.EOF})
	longID := `{"rolloutId":"` + strings.Repeat("x", maxRolloutIDLength+1) + `"}`
	for name, c := range map[string]struct{ got, want connect.Code }{
		"save without a task":    {codeOf(t, `{"holder":"h","rollout":"r"}`, h.SaveTask), invalid},
		"save without a holder":  {codeOf(t, `{"task":"t","rollout":"r"}`, h.SaveTask), invalid},
		"save without a rollout": {codeOf(t, `{"task":"t","holder":"h"}`, h.SaveTask), invalid},
		"sync without a holder":  {codeOf(t, `{}`, h.SyncTasks), invalid},
		"sync of an empty ID":    {codeOf(t, `{"holder":"h","finished":[""]}`, h.SyncTasks), invalid},
		"report without an ID":   {codeOf(t, `{}`, h.ReportStage), invalid},
		"report with a long ID":  {codeOf(t, longID, h.ReportStage), invalid},
		"failed report":          {codeOf(t, `{"rolloutId":"r"}`, h.ReportStage), unavailable},
		"failed list":            {codeOf(t, `{}`, h.ListOverdueStages), unavailable},
	} {
		if c.got != c.want {
			t.Errorf("%s: got %s, want %s", name, c.got, c.want)
		}
	}
}
