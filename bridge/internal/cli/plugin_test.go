package cli

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/base64"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"go.yaml.in/yaml/v3"

	"github.com/fairlead/fairlead/bridge/internal/bridgetest"
	"github.com/fairlead/fairlead/bridge/internal/core/store/storetest"
)

// TestPluginCertificate_AuthenticatesPlugin uses the generated files to call a real bridge as the plugin does.
func TestPluginCertificate_AuthenticatesPlugin(t *testing.T) {
	t.Parallel()
	config := bridgetest.NewConfig(t, storetest.Migrated(t).DSN)
	_, port, _ := net.SplitHostPort(config.Plugin.Address)
	config.Plugin.Address, config.Plugin.SecretFile, config.Plugin.MutualTLS, config.Plugin.TLS.Names = ":"+port,
		"", true, []string{"fairlead-bridge"}
	b := bridgetest.Run(t, config)
	b.WaitForReady()
	setEnv(t, "FAIRLEAD_BRIDGE", b.URL)
	setEnv(t, "FAIRLEAD_ADMIN_TOKEN_FILE", b.Config.Admin.TokenFile)
	dir := t.TempDir()
	out, _, err := executeCLI(t, "plugin", "certificate", "--dir", dir, "--ttl", "240h")
	if err != nil || !strings.Contains(out, "valid for 240h0m0s") {
		t.Fatal(out, err)
	}
	for _, name := range []string{"tls.crt", "tls.key", "ca.crt"} {
		if info, err := os.Stat(filepath.Join(dir, name)); err != nil || info.Mode().Perm() != 0o600 {
			t.Errorf("%s: %v, %v", name, info, err)
		}
	}
	if left, _ := filepath.Glob(filepath.Join(dir, ".fairlead-*")); len(left) > 0 {
		t.Errorf("left behind: %v", left)
	}
	// The Service's name is in the bridge's certificate.
	call := func(files string) (int, string) {
		t.Helper()
		return callAsPlugin(t, "https://fairlead-bridge:"+port, config.Plugin.Address, dir, files)
	}
	if code, responseBody := call(dir); code != http.StatusOK || !strings.Contains(responseBody, `"version":"test"`) {
		t.Errorf("%d %s", code, responseBody)
	}
	if code, responseBody := call(""); code != http.StatusUnauthorized ||
		!strings.Contains(responseBody, "presented no client certificate") {
		t.Errorf("without a certificate: %d %s", code, responseBody)
	}
	if out, _, _ := executeCLI(t, "status"); !strings.Contains(out, " expires at ") ||
		!strings.Contains(out, `run "fairlead plugin certificate" to issue a new one`) {
		t.Errorf("the status does not report that the certificate expires in ten days:\n%s", out)
	}
	out, _, _ = executeCLI(t, "token", "list")
	line, _, _ := strings.Cut(out[strings.Index(out, "\n")+1:], "\n")
	id := strings.Fields(line)[0]
	if !strings.Contains(line, "plugin") || !strings.Contains(line, "in 10d") {
		t.Errorf("the list of tokens:\n%s", out)
	}
	if out, _, _ := executeCLI(t, "audit", "list"); !strings.Contains(out, "plugin.certificate") ||
		!strings.Contains(out, id) {
		t.Errorf("unexpected audit log:\n%s", out)
	}
	if _, _, err := executeCLI(t, "token", "revoke", id); err != nil {
		t.Fatal(err)
	}
	if code, responseBody := call(dir); code != http.StatusUnauthorized ||
		!strings.Contains(responseBody, "was revoked") {
		t.Errorf("after the revocation: %d %s", code, responseBody)
	}
	// The Secret has equivalent files.
	out, _, err = executeCLI(t, "plugin", "certificate", "--secret", "fairlead-plugin")
	var secret struct {
		Kind     string
		Metadata struct{ Name string }
		Data     map[string]string
	}
	if err := yaml.Unmarshal([]byte(out), &secret); err != nil || secret.Kind != "Secret" ||
		secret.Metadata.Name != "fairlead-plugin" || len(secret.Data) != 3 {
		t.Fatalf("%v: %s", err, out)
	}
	mounted := t.TempDir()
	for name, text := range secret.Data {
		content, err := base64.StdEncoding.DecodeString(text)
		if err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(filepath.Join(mounted, name), content, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	if code, responseBody := call(mounted); err != nil || code != http.StatusOK {
		t.Errorf("from the Secret: %d %s %v", code, responseBody, err)
	}
	for want, args := range map[string][]string{
		"specify exactly one of --dir":               {},
		"specify exactly one of --dir (write files)": {"--dir", dir, "--secret", "x"},
		`invalid --secret "Not_A_Name"`:              {"--secret", "Not_A_Name"},
		"--dir: open /absent/":                       {"--dir", "/absent"},
		"--ttl must be at least 1h, got 1m0s":        {"--secret", "x", "--ttl", "1m"},
		"must be between 1h and":                     {"--secret", "x", "--ttl", "87600h"},
	} {
		if out, _, err := executeCLI(t, append([]string{"plugin", "certificate"}, args...)...); err == nil ||
			!strings.Contains(err.Error(), want) {
			t.Errorf("%q: %v %s, want %q", args, err, out, want)
		}
	}
}

// callAsPlugin calls GetStatus. It dials address regardless of the URL's host, and presents the client certificate in
// certDir unless certDir is empty.
func callAsPlugin(t *testing.T, url, address, caDir, certDir string) (code int, responseBody string) {
	t.Helper()
	ca, err := os.ReadFile(filepath.Join(caDir, "ca.crt"))
	if err != nil {
		t.Fatal(err)
	}
	config := &tls.Config{RootCAs: x509.NewCertPool(), MinVersion: tls.VersionTLS12}
	config.RootCAs.AppendCertsFromPEM(ca)
	if certDir != "" {
		pair, err := tls.LoadX509KeyPair(filepath.Join(certDir, "tls.crt"), filepath.Join(certDir, "tls.key"))
		if err != nil {
			t.Fatal(err)
		}
		config.Certificates = []tls.Certificate{pair}
	}
	client := &http.Client{Transport: &http.Transport{DisableKeepAlives: true, TLSClientConfig: config,
		DialContext: func(ctx context.Context, network, _ string) (net.Conn, error) {
			return (&net.Dialer{}).DialContext(ctx, network, address)
		}}}
	request, err := http.NewRequestWithContext(t.Context(), http.MethodPost,
		url+"/fairlead.clouddriver.v1.ClouddriverService/GetStatus", strings.NewReader("{}"))
	if err != nil {
		t.Fatal(err)
	}
	request.Header.Set("Content-Type", "application/json")
	response, err := client.Do(request)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = response.Body.Close() }()
	body, err := io.ReadAll(response.Body)
	if err != nil {
		t.Fatal(err)
	}
	return response.StatusCode, string(body)
}

func TestCertificateExpiryMetric_IncludesPluginEndpoint(t *testing.T) {
	t.Parallel()
	config := bridgetest.NewConfig(t, storetest.Migrated(t).DSN)
	expiry := time.Now().Add(24 * time.Hour)
	config.Plugin.SecretFile, config.Plugin.MutualTLS = "", true
	config.Plugin.TLS.CertFile, config.Plugin.TLS.KeyFile = writeCertificate(t, expiry)
	b := bridgetest.Run(t, config)
	b.WaitForReady()
	want := fmt.Sprintf("fairlead_bridge_certificate_expiry_timestamp_seconds %g\n", float64(expiry.Unix()))
	if _, metrics := b.Get("http://" + config.Metrics.Address + "/metrics"); !strings.Contains(metrics, want) {
		t.Errorf("the metrics lack %q", want)
	}
}
