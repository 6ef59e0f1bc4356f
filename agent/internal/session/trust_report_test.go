package session

import (
	"encoding/pem"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/fairlead/fairlead/internal/testing/must"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
	"github.com/fairlead/fairlead/proto/proof"
)

func TestTrustReporter_ReportsWhatVerifiesTheBridge(t *testing.T) {
	server := httptest.NewTLSServer(nil)
	server.Close()
	file := filepath.Join(t.TempDir(), "ca.crt")
	must.NoError(t, os.WriteFile(file,
		pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw}), 0o600))
	for name, c := range map[string]struct {
		reporter trustReporter
		want     []string
	}{
		"pins":    {trustReporter{trust: TLSTrust{CAPin: "a,b"}}, []string{"a", "b"}},
		"CA file": {trustReporter{trust: TLSTrust{CAFile: file}}, []string{proof.Pin(server.Certificate())}},
		"proxy": {trustReporter{trust: TLSTrust{CAPin: "a", CAFile: file, ProxyTerminatesTLS: true}},
			[]string{"a"}},
		"plaintext with a pin": {trustReporter{trust: TLSTrust{CAPin: "a"}, plaintext: true}, []string{"a"}},
		"plaintext":            {trustReporter{plaintext: true}, []string{proof.AnyPin}},
		"missing CA file":      {trustReporter{trust: TLSTrust{CAFile: file + ".missing"}}, nil},
		"too many pins":        {trustReporter{trust: TLSTrust{CAPin: strings.Repeat("a,", maxReportedPins+1)}}, nil},
		"system CAs":           {trustReporter{}, nil},
	} {
		if got := c.reporter.trustedPins(); !slices.Equal(got, c.want) {
			t.Errorf("%s: pins %v, want %v", name, got, c.want)
		}
	}
}

func TestTrustReporter_ReportsChangesInHeartbeats(t *testing.T) {
	var reloaded string
	r := trustReporter{trust: TLSTrust{CAPin: "a", ReloadedCAPin: func() string { return reloaded }}}
	r.addPins(&linkv1.SessionUp{Frame: &linkv1.SessionUp_Hello{Hello: &linkv1.Hello{Agent: &linkv1.Agent{}}}})
	for _, c := range []struct {
		pin  string
		want []string
	}{{"", nil}, {"a,b", []string{"a", "b"}}, {"a", []string{"a"}}} {
		reloaded = c.pin
		frame := &linkv1.SessionUp{Frame: &linkv1.SessionUp_Heartbeat{Heartbeat: &linkv1.Heartbeat{Number: 7}}}
		r.addPins(frame)
		if got := frame.GetHeartbeat(); got.GetNumber() != 7 || !slices.Equal(got.GetAgent().GetTrustedPins(), c.want) {
			t.Errorf("pin %q: heartbeat %v, want the pins %v", c.pin, got, c.want)
		}
	}
}
