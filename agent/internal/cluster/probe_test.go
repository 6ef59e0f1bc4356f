package cluster

import (
	"log/slog"
	"net/http"
	"net/http/httptest"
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
