package pluginapi

import (
	"context"
	"errors"
	"testing"

	"connectrpc.com/connect"
	"google.golang.org/protobuf/types/known/structpb"

	"github.com/fairlead/fairlead/bridge/internal/migrate/scan"
	clouddriverv1 "github.com/fairlead/fairlead/proto/gen/fairlead/clouddriver/v1"
)

// fakeScanner is an AccountScanner that records the last report.
type fakeScanner struct {
	capture  scan.AccountSelection
	unknown  bool
	reported map[string][]byte
	// credentials are from the last report.
	credentials map[string]scan.Credentials
	err         error
}

func (c *fakeScanner) AccountSelection() (scan.AccountSelection, bool) { return c.capture, !c.unknown }

func (c *fakeScanner) RecordPluginReport(r scan.PluginReport) map[string][]string {
	c.reported, c.credentials = r.Definitions, r.Credentials
	return map[string][]string{"a": {"ca.pem"}}
}

func (c *fakeScanner) TrackPluginConnection() func() { return func() {} }

func (c *fakeScanner) AccountSelectionChanged() <-chan struct{} { return nil }

func (c *fakeScanner) HandleAccountChange(_ context.Context, name string, fresh bool) (bool, string, error) {
	if name == "refused" {
		return false, "kubeconfigFile: is no inline kubeconfig", c.err
	}
	return fresh, "", c.err
}

func TestReportAccounts_IsAllOrNothing(t *testing.T) {
	scanner := &fakeScanner{}
	s := &Handler{Scanner: scanner}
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
	if len(scanner.reported) != 2 || string(scanner.reported["b"]) != `{"cacheThreads":1,"context":"x","name":"b"}` ||
		string(scanner.reported["a"]) != `{"name":"a"}` {
		t.Errorf("%q", scanner.reported)
	}
	before := scanner.reported
	if err := report(map[string]any{"name": "c"},
		map[string]any{"context": "x"}); connect.CodeOf(err) != connect.CodeInvalidArgument ||
		scanner.reported["c"] != nil || len(before) != 2 {
		t.Errorf("an account without a name: %v, %q", err, scanner.reported)
	}
	if err := report(); err != nil || scanner.reported == nil || len(scanner.reported) != 0 {
		t.Errorf("an empty report was not accepted: %v, %v", err, scanner.reported)
	}
}

func TestNoticeAccount_ReturnsScannerResult(t *testing.T) {
	scanner := &fakeScanner{}
	s := &Handler{Scanner: scanner}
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
	scanner.err = errors.New("the database is away")
	if _, err := notice("new"); connect.CodeOf(err) != connect.CodeUnavailable {
		t.Errorf("%v", err)
	}
}

func TestAccountSelection_IsNilUntilKnown(t *testing.T) {
	scanner := &fakeScanner{capture: scan.AccountSelection{InterceptedAccounts: []string{"a"}}, unknown: true}
	h := &Handler{Scanner: scanner}
	if got := h.AccountSelection(); got != nil {
		t.Errorf("got %v", got)
	}
	scanner.unknown = false
	if got := h.AccountSelection(); len(got.GetNames()) != 1 {
		t.Errorf("got %v", got)
	}
}
