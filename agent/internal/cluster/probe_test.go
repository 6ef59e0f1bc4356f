package cluster

import (
	"errors"
	"io/fs"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"slices"
	"testing"

	"k8s.io/client-go/rest"
	clientcmdapi "k8s.io/client-go/tools/clientcmd/api"

	"github.com/fairlead/fairlead/agent/internal/config"
	"github.com/fairlead/fairlead/agent/internal/credentials"
	"github.com/fairlead/fairlead/internal/testing/unreachable"

	"github.com/fairlead/fairlead/internal/reasoncode"
)

func TestProbe_ReturnsReasonCode(t *testing.T) {
	startFake := func(status int) *httptest.Server {
		s := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Content-Type", "application/json")
			w.WriteHeader(status)
			_, _ = w.Write([]byte(failureStatus(status, http.StatusText(status), "denied")))
		}))
		t.Cleanup(s.Close)
		return s
	}
	unauthorized, forbidden := startFake(http.StatusUnauthorized), startFake(http.StatusForbidden)
	insecure := rest.TLSClientConfig{Insecure: true}
	for want, restConfig := range map[reasoncode.Code]*rest.Config{
		reasoncode.Unauthorized: {Host: unauthorized.URL, TLSClientConfig: insecure},
		reasoncode.Forbidden:    {Host: forbidden.URL, TLSClientConfig: insecure},
		reasoncode.ServerError:  {Host: startFake(http.StatusInternalServerError).URL, TLSClientConfig: insecure},
		reasoncode.TLSFailed:    {Host: forbidden.URL},
		reasoncode.Unreachable:  {Host: "https://" + unreachable.Address(t) + "/401/credentials"},
		reasoncode.CredentialsUnavailable: {Host: forbidden.URL, TLSClientConfig: insecure,
			ExecProvider: &clientcmdapi.ExecConfig{Command: "false", APIVersion: "client.authentication.k8s.io/v1",
				InteractiveMode: clientcmdapi.NeverExecInteractiveMode}},
	} {
		err := Probe(t.Context(), config.Account{Name: "prod"},
			Options{Log: slog.New(slog.DiscardHandler), Access: &credentials.ClusterAccess{RESTConfig: restConfig}})
		if got := reasoncode.FromError(err); got != want {
			t.Errorf("got %q for the error %v, want %q", got, err, want)
		}
	}
}

// An identity without a UID would match every cluster that has the same CA or address.
func TestProbeIdentity_FailsIfUIDIsUnknown(t *testing.T) {
	t.Parallel()
	server := startUIDServer(t)
	host := "host:" + server.URL
	for uid, want := range map[string][]string{"a": {host, "uid:a"}, "forbidden": {host}, "throttled": nil} {
		server.uid.Store(uid)
		got, err := ProbeIdentity(t.Context(), config.Account{}, Options{Access: newAccess(server.URL, nil, "token")})
		if !slices.Equal(got, want) || (reasoncode.FromError(err) != "") != (want == nil) {
			t.Errorf("%s: got %v and %v, want %v", uid, got, err, want)
		}
	}
}

func TestProbe_FailsWithoutKubeconfig(t *testing.T) {
	t.Parallel()
	account := config.Account{Name: "prod", KubeconfigFile: filepath.Join(t.TempDir(), "missing")}
	if err := Probe(t.Context(), account, Options{}); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("Probe returned %v", err)
	}
	if identity, err := ProbeIdentity(t.Context(), account, Options{}); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("ProbeIdentity returned %v and %v", identity, err)
	}
}
