package plugin

import (
	"net/http"
	"testing"

	clouddriverv1 "github.com/fairlead/fairlead/proto/gen/fairlead/clouddriver/v1"
)

// fakeSelector returns a fixed selection.
type fakeSelector struct {
	emptySelector

	selection *clouddriverv1.Capture
}

func (f *fakeSelector) AccountSelection() *clouddriverv1.Capture { return f.selection }

func TestAccountList_OmitsUnknownAccountSelection(t *testing.T) {
	selector := &fakeSelector{}
	s := &Server{selector: selector, opts: Options{Accounts: newFakeRegistry()}}
	accounts := newCompactList(s.opts.Accounts)
	if list, err := accounts.nextMessage(true, s.accountSelection()); err != nil || list.GetCapture() != nil {
		t.Errorf("%v, %v", list, err)
	}
	selector.selection = &clouddriverv1.Capture{Names: []string{"a"}}
	if list, err := accounts.nextMessage(true, s.accountSelection()); err != nil ||
		len(list.GetCapture().GetNames()) != 1 {
		t.Errorf("%v, %v", list, err)
	}
}

func TestServer_RejectsProceduresThatAreNotAttached(t *testing.T) {
	e := startInMemoryServer(t, newFakeRegistry(), nil)
	for _, procedure := range []string{"SyncTasks", "NoticeAccount"} {
		response := e.send(e.newRequest(t.Context(), http.MethodPost, procedure, "application/json", []byte("{}")))
		if response.StatusCode != http.StatusNotImplemented {
			t.Errorf("%s: got status %d", procedure, response.StatusCode)
		}
	}
}
