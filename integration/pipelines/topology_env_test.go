package pipelines

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"sync"
	"testing"

	"golang.org/x/crypto/pkcs12"

	"github.com/fairlead/fairlead/internal/testing/must"
	"github.com/fairlead/fairlead/testenv"
	"github.com/fairlead/fairlead/testenv/httpproxy"
)

const keyStorePassword = "changeit"

// mutualTLSFiat makes Fiat require a client certificate, which Clouddriver has and the bridges do not. The other
// services and the test use a cleartext proxy on Fiat's original port.
type mutualTLSFiat struct {
	url      *url.URL
	keyStore string
	proxy    *httptest.Server
}

func newMutualTLSFiat(t *testing.T) *mutualTLSFiat {
	f := &mutualTLSFiat{keyStore: filepath.Join(t.TempDir(), "spinnaker.p12"),
		url: &url.URL{Scheme: "https", Host: fmt.Sprint("127.0.0.1:", testenv.FreePort(t))}}
	runKeytool := func(input []byte, arguments ...string) {
		command := exec.CommandContext(t.Context(), "keytool", append(arguments, "-keystore", f.keyStore,
			"-storepass", keyStorePassword, "-J-Dkeystore.pkcs12.legacy")...) // Go reads only the legacy format.
		command.Stdin = bytes.NewReader(input)
		if output, err := command.CombinedOutput(); err != nil {
			t.Fatalf("keytool: %v: %s", err, output)
		}
	}
	runKeytool(nil, "-genkeypair", "-keyalg", "RSA", "-dname", "CN=spinnaker", "-ext", "san=ip:127.0.0.1")
	content, err := os.ReadFile(f.keyStore)
	must.NoError(t, err)
	key, certificate, err := pkcs12.Decode(content, keyStorePassword)
	must.NoError(t, err)
	runKeytool(certificate.Raw, "-importcert", "-noprompt", "-alias", "trusted")
	config := &tls.Config{RootCAs: x509.NewCertPool(), MinVersion: tls.VersionTLS12,
		Certificates: []tls.Certificate{{Certificate: [][]byte{certificate.Raw}, PrivateKey: key}}}
	config.RootCAs.AddCert(certificate)
	proxy := httputil.NewSingleHostReverseProxy(f.url)
	proxy.Transport = &http.Transport{TLSClientConfig: config}
	proxy.ErrorHandler = func(w http.ResponseWriter, _ *http.Request, _ error) { w.WriteHeader(http.StatusBadGateway) }
	f.proxy = httptest.NewUnstartedServer(proxy)
	t.Cleanup(f.proxy.Close)
	return f
}

func (f *mutualTLSFiat) storeSettings() object {
	return object{"keyStore": f.keyStore, "keyStoreType": "PKCS12", "keyStorePassword": keyStorePassword,
		"trustStore": f.keyStore, "trustStoreType": "PKCS12", "trustStorePassword": keyStorePassword}
}

func (f *mutualTLSFiat) configureFiat(t *testing.T, config map[string]any) {
	server := config["server"].(map[string]any)
	listener, err := net.Listen("tcp", fmt.Sprint("127.0.0.1:", server["port"]))
	if err != nil {
		t.Error(err)
		return
	}
	_ = f.proxy.Listener.Close()
	f.proxy.Listener = listener
	f.proxy.Start()
	server["port"], server["ssl"] = f.url.Port(), f.storeSettings().with(object{"enabled": true, "clientAuth": "need"})
}

// fakeOrcaReplica is a proxy for Orca that serves outdated pipelines, as Orca does from a lagging read pool.
type fakeOrcaReplica struct {
	*httpproxy.Proxy

	// outdated maps a path to its response.
	outdated sync.Map
}

func startFakeOrcaReplica(t *testing.T) *fakeOrcaReplica {
	replica := &fakeOrcaReplica{}
	serve := func(w http.ResponseWriter, r *http.Request, next http.Handler) {
		if body, ok := replica.outdated.Load(r.URL.Path); ok {
			_, _ = w.Write(body.([]byte))
			return
		}
		next.ServeHTTP(w, r)
	}
	replica.Proxy = httpproxy.Start(t, httpproxy.Hooks{Request: serve})
	return replica
}

// Indexes of the services of a split Clouddriver.
const readWrite, readOnly = 0, 1

// configureTopology splits Clouddriver, puts Fiat behind mutual TLS, and enables Orca's forced retry. Orca never finds
// the pod of a task's owner, so it attempts to retry every task that runs for a second.
func configureTopology(t *testing.T, o *testenv.Options, replica *fakeOrcaReplica) {
	fiat, configureService := newMutualTLSFiat(t), o.ConfigureService
	o.Fiat = true
	o.ConfigureBridge = func(config map[string]any) { config["fiat"] = object{"url": fiat.url.String()} }
	o.ConfigureEach = func(n int, config map[string]any) {
		services := config["services"].(map[string]any)
		replica.SetTargets(fmt.Sprint(services["orca"].(map[string]any)["baseUrl"]))
		services["orca"] = object{"baseUrl": replica.URL}
		services["fiat"] = object{"enabled": true, "baseUrl": fiat.url.String()}
		config["ok-http-client"] = fiat.storeSettings()
		config["spring.profiles.active"] = []string{readWrite: "rw", readOnly: "ro"}[n]
		config["spinnaker.extensibility.plugins.Fairlead.Bridge.config.fastReads"] = "maybe"
	}
	o.ConfigureService = func(name string, config map[string]any) {
		configureService(name, config)
		switch name {
		case "fiat":
			fiat.configureFiat(t, config)
		case "orca":
			config["tasks.monitor-kato-task.kubernetes.deploy-manifest"] = object{"retry-task.enabled": true,
				"maximum-period-inactivity-ms": 1000, "account": "demo", "namespace": "default"}
		}
	}
}
