package plugin

import (
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"
)

// statusCaller returns a server, and a function that calls its GetStatus with the headers of a report.
func statusCaller(t *testing.T) (*Server, func(limit, accounts, bytes string)) {
	t.Helper()
	e := &testEndpoint{t: t, url: "http://127.0.0.1", secretFile: filepath.Join(t.TempDir(), "secret")}
	s := newTestServer(t, e.secretFile, newFakeRegistry(), nil)
	return s, func(limit, accounts, bytes string) {
		request := e.newRequest(t.Context(), http.MethodPost, "GetStatus", "application/json", []byte("{}"))
		request.Header.Set("Fairlead-Max-Header-Bytes", limit)
		request.Header.Set("Fairlead-Account-Count", accounts)
		request.Header.Set("Fairlead-Accounts-Bytes", bytes)
		response := httptest.NewRecorder()
		s.Handler().ServeHTTP(response, request)
		if response.Code != http.StatusOK {
			t.Fatalf("GetStatus: %d %s", response.Code, response.Body)
		}
	}
}

func TestHeaderReport_KeepsLowestLimitUntilItsClouddriverIsReplaced(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, call := statusCaller(t)
		expect := func(want HeaderUsage) {
			t.Helper()
			if got, ok := s.HeaderUsage(); got != want || ok != (want != HeaderUsage{}) {
				t.Errorf("got %+v, %t; want %+v", got, ok, want)
			}
		}
		call("262144", "2", "9")
		call("8192", "2", "9")
		call("8192", "3", "14")
		call("262144", "3", "14")
		expect(HeaderUsage{LimitBytes: 8192, AccountCount: 3, AccountNamesBytes: 14})
		time.Sleep(statusReportTTL)
		expect(HeaderUsage{LimitBytes: 8192, AccountCount: 3, AccountNamesBytes: 14})
		call("262144", "0", "0")
		expect(HeaderUsage{LimitBytes: 262144})

		s.opts.RemoteAuth = &RemoteAuth{} // A standalone bridge forgets a Clouddriver that has left.
		expect(HeaderUsage{LimitBytes: 262144})
		time.Sleep(statusReportTTL)
		expect(HeaderUsage{})
	})
}

func TestHeaderReport_IsRemovedOnlyInAllClouddrivers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, call := statusCaller(t)
		expectAfterRemoval := func(want HeaderUsage) {
			t.Helper()
			s.headerUsage.record(http.Header{"Fairlead-Accounts-Header": {"removed"}}, time.Now())
			if got, ok := s.HeaderUsage(); got != want || !ok {
				t.Errorf("got %+v, %t; want %+v", got, ok, want)
			}
		}
		expectAfterRemoval(HeaderUsage{IsRemoved: true})
		call("8192", "2", "9")
		expectAfterRemoval(HeaderUsage{LimitBytes: 8192, AccountCount: 2, AccountNamesBytes: 9})
		time.Sleep(statusReportTTL)
		expectAfterRemoval(HeaderUsage{IsRemoved: true})
	})
}

func TestHeaderReport_IgnoresIncompleteReports(t *testing.T) {
	s, call := statusCaller(t)
	for _, values := range [][3]string{
		{"", "", ""}, {"8192", "2", ""}, {"8KB", "2", "9"}, {"0", "2", "9"}, {"8192", "-2", "9"},
	} {
		call(values[0], values[1], values[2])
		if got, ok := s.HeaderUsage(); ok {
			t.Errorf("%q: got report %+v, want none", values, got)
		}
	}
}
