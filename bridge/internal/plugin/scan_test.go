package plugin

import (
	"context"
	"errors"
	"log/slog"
	"testing"

	"connectrpc.com/connect"
	"google.golang.org/protobuf/types/known/structpb"

	"github.com/fairlead/fairlead/bridge/internal/accounts/scan"
	clouddriverv1 "github.com/fairlead/fairlead/proto/gen/fairlead/clouddriver/v1"
)

// clouddriverHas is a scan.Scanner that remembers what it is told.
type clouddriverHas struct {
	capture  scan.Capture
	unknown  bool
	reported map[string][]byte
	// credentials are those of the last report.
	credentials map[string]scan.Credentials
	problem     error
}

func (c *clouddriverHas) Capture() (scan.Capture, bool) { return c.capture, !c.unknown }

func (c *clouddriverHas) Report(r scan.Report) map[string][]string {
	c.reported, c.credentials = r.Definitions, r.Credentials
	return map[string][]string{"a": {"ca.pem"}}
}

func (c *clouddriverHas) Listens() func() { return func() {} }

func (c *clouddriverHas) Asked() <-chan struct{} { return nil }

func (c *clouddriverHas) Notice(_ context.Context, name string, fresh bool) (bool, string, error) {
	if name == "refused" {
		return false, "kubeconfigFile: is no inline kubeconfig", c.problem
	}
	return fresh, "", c.problem
}

func TestAReportIsTakenWhole(t *testing.T) {
	has := &clouddriverHas{}
	s := &Server{opts: Options{Scanner: has, Log: slog.New(slog.DiscardHandler)}}
	report := func(list ...map[string]any) error {
		m := &clouddriverv1.ReportAccountsRequest{}
		for _, d := range list {
			account, err := structpb.NewStruct(d)
			if err != nil {
				t.Fatal(err)
			}
			m.Accounts = append(m.Accounts, account)
		}
		_, err := s.ReportAccounts(t.Context(), connect.NewRequest(m))
		return err
	}
	if err := report(map[string]any{"name": "b", "context": "x", "cacheThreads": 1}, map[string]any{"name": "a"},
		map[string]any{"name": "a", "context": "second"}); err != nil {
		t.Fatal(err)
	}
	if len(has.reported) != 2 || string(has.reported["b"]) != `{"cacheThreads":1,"context":"x","name":"b"}` ||
		string(has.reported["a"]) != `{"name":"a"}` {
		t.Errorf("%q", has.reported)
	}
	before := has.reported
	if err := report(map[string]any{"name": "c"},
		map[string]any{"context": "x"}); connect.CodeOf(err) != connect.CodeInvalidArgument ||
		has.reported["c"] != nil || len(before) != 2 {
		t.Errorf("an account without a name: %v, %q", err, has.reported)
	}
	if err := report(); err != nil || has.reported == nil || len(has.reported) != 0 {
		t.Errorf("an empty report was not accepted: %v, %v", err, has.reported)
	}
}

func TestANoticeSaysWhatBecameOfIt(t *testing.T) {
	has := &clouddriverHas{}
	s := &Server{opts: Options{Scanner: has, Log: slog.New(slog.DiscardHandler)}}
	notice := func(name string) (*connect.Response[clouddriverv1.NoticeAccountResponse], error) {
		return s.NoticeAccount(t.Context(),
			connect.NewRequest(&clouddriverv1.NoticeAccountRequest{Name: name, Fresh: true}))
	}
	if r, err := notice("new"); err != nil || !r.Msg.GetTaken() {
		t.Errorf("%v, %v", r, err)
	}
	if r, err := notice("refused"); err != nil || r.Msg.GetTaken() || r.Msg.GetReason() == "" {
		t.Errorf("%v, %v", r, err)
	}
	has.problem = errors.New("the database is away")
	if _, err := notice("new"); connect.CodeOf(err) != connect.CodeUnavailable {
		t.Errorf("%v", err)
	}
}

func TestWhatIsNotKnownYetIsNotSaidToBeNothing(t *testing.T) {
	has := &clouddriverHas{capture: scan.Capture{Names: []string{"a"}}, unknown: true}
	s := &Server{opts: Options{Scanner: has, Accounts: newRegistry(), Log: slog.New(slog.DiscardHandler)}}
	if list, err := s.buildAccountList(); err != nil || list.GetCapture() != nil {
		t.Errorf("%v, %v", list, err)
	}
	has.unknown = false
	if list, err := s.buildAccountList(); err != nil || len(list.GetCapture().GetNames()) != 1 {
		t.Errorf("%v, %v", list, err)
	}
}
