// Package sso logs in to the console and the CLI with a real Dex and a real Keycloak, in real Chromium. Two bridges run
// behind an ingress that terminates TLS. The unit tests of the console and the CLI cover faults and other providers,
// with fakes.
package sso

import (
	"context"
	"crypto/sha256"
	"encoding/base64"
	"encoding/pem"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/chromedp/chromedp"

	"github.com/fairlead/fairlead/internal/testing/chromium"
	"github.com/fairlead/fairlead/internal/testing/must"
	"github.com/fairlead/fairlead/testenv"
)

const (
	consoleClient, cliClient = "fairlead", "fairlead-cli"
	password                 = "correct horse"
	callbackPath             = "/console/login/callback"
	waitTimeout              = 2 * time.Minute
)

type fixture struct {
	env *testenv.Env
	// url is the ingress, whose certificate is in caFile.
	url, caFile, keyHash string
	issuer               string
	// clientSecret is empty if the console's client is public.
	clientSecret string
	// onCallback, if set, sees each callback from the provider before a bridge does.
	onCallback atomic.Pointer[func(query url.Values)]
}

func newFixture(t *testing.T, clientSecret string, idTokenTTL time.Duration) *fixture {
	t.Helper()
	return startFixture(t, clientSecret, "groups", func(f *fixture) string { return f.startDex(t, idTokenTTL) })
}

func (f *fixture) startDex(t *testing.T, idTokenTTL time.Duration) (issuer string) {
	return testenv.Dex(t, testenv.DexOptions{
		IDTokenTTL: idTokenTTL,
		Clients: []testenv.DexClient{
			{ID: consoleClient, Secret: f.clientSecret, Public: f.clientSecret == "",
				RedirectURIs: []string{f.url + callbackPath}},
			{ID: cliClient, Public: true},
		},
		Users: []testenv.DexUser{
			{Email: "operator@example.com", Password: password, Groups: []string{"staff", "sre"}},
			{Email: "account-manager@example.com", Password: password, Groups: []string{"team-a"}},
			{Email: "viewer@example.com", Password: password, Groups: []string{"staff"}},
			{Email: "team-viewer@example.com", Password: password, Groups: []string{"developers", "Payments"}},
			{Email: "guest@example.com", Password: password, Groups: []string{"guests"}},
		},
	})
}

// startFixture starts bridges whose rules match claim. register creates the clients and returns the issuer.
func startFixture(t *testing.T, clientSecret, claim string, register func(*fixture) string) *fixture {
	t.Helper()
	f := &fixture{clientSecret: clientSecret, caFile: filepath.Join(t.TempDir(), "ca.pem")}
	ingress := httptest.NewUnstartedServer(&httputil.ReverseProxy{Rewrite: f.route})
	f.url = "https://" + ingress.Listener.Addr().String()
	f.issuer = register(f)
	settings := map[string]any{"clientID": consoleClient, "cliClientID": cliClient}
	if clientSecret != "" {
		file := filepath.Join(t.TempDir(), "client-secret")
		must.NoError(t, os.WriteFile(file, []byte(clientSecret), 0o600))
		settings["clientSecretFile"] = file
	}
	rule := func(group, role string, accounts ...string) map[string]any {
		return map[string]any{"issuer": f.issuer, "audience": consoleClient, "values": []string{group}, "role": role,
			"accounts": accounts, "claim": claim}
	}
	byReadRoles := rule("developers", "team-viewer")
	byReadRoles["rolesClaim"] = claim
	f.env = testenv.UpForTest(t, testenv.Options{Clouddriver: testenv.NoClouddriver, Cluster: testenv.EmbeddedCluster,
		Bridges: 2, WithoutKubectl: true, ConfigureAgent: addTeamAccounts,
		ConfigureBridge: func(config map[string]any) {
			admin := config["admin"].(map[string]any)
			admin["externalURL"], admin["sso"] = f.url, settings
			admin["oidc"] = []any{rule("sre", "operator"), rule("team-a", "account-manager", "team-a-*"),
				rule("staff", "viewer"), byReadRoles}
		}})
	ingress.StartTLS()
	t.Cleanup(ingress.Close)
	certificate := ingress.Certificate()
	must.NoError(t, os.WriteFile(f.caFile, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: certificate.Raw}),
		0o600))
	hash := sha256.Sum256(certificate.RawSubjectPublicKeyInfo)
	f.keyHash = base64.StdEncoding.EncodeToString(hash[:])
	return f
}

// addTeamAccounts adds two accounts to an agent, each of which only one team may read.
func addTeamAccounts(config map[string]any) {
	settings := config["kubernetes"].(map[string]any)
	list := settings["accounts"].([]any)
	for _, team := range []string{"payments", "billing"} {
		list = append(list, map[string]any{"name": "demo-" + team, "namespaces": []string{"default"},
			"kubeconfigFile": list[0].(map[string]any)["kubeconfigFile"],
			"permissions":    map[string]any{"READ": []string{team}, "WRITE": []string{team}}})
	}
	settings["accounts"] = list
}

// route sends callbacks to the second bridge and everything else to the first, so that no login stays on one bridge.
// It sets no X-Forwarded headers.
func (f *fixture) route(r *httputil.ProxyRequest) {
	bridge := f.env.Bridges[0]
	if r.In.URL.Path == callbackPath {
		bridge = f.env.Bridges[1]
		if observe := f.onCallback.Swap(nil); observe != nil {
			(*observe)(r.In.URL.Query())
		}
	}
	r.Out.URL.Scheme, r.Out.URL.Host = "http", strings.TrimPrefix(bridge.Admin, "http://")
}

// redeem sends a code to Dex as the console's client, and returns the response.
func (f *fixture) redeem(t *testing.T, code, verifier string) string {
	response, err := http.PostForm(f.issuer+"/token", url.Values{"grant_type": {"authorization_code"}, "code": {code},
		"code_verifier": {verifier}, "redirect_uri": {f.url + callbackPath}, "client_id": {consoleClient},
		"client_secret": {f.clientSecret}})
	if err != nil {
		t.Error(err)
		return ""
	}
	defer response.Body.Close()
	text, err := httputil.DumpResponse(response, true)
	if err != nil {
		t.Error(err)
	}
	return string(text)
}

// browser is a Chromium tab.
type browser struct {
	context.Context

	t *testing.T
}

func (f *fixture) startBrowser(t *testing.T) browser {
	t.Helper()
	ctx := chromium.Start(t, chromedp.Flag("ignore-certificate-errors-spki-list", f.keyHash))
	return browser{ctx, t}
}

func (b browser) do(steps ...chromedp.Action[chromedp.Void]) {
	b.t.Helper()
	ctx, cancel := context.WithTimeout(b, waitTimeout)
	defer cancel()
	if err := chromedp.Do(ctx, steps...); err != nil {
		b.t.Fatalf("%v; page: %s", err, b.text())
	}
}

// text returns the page's URL and text, or "" during a navigation.
func (b browser) text() string {
	text, _ := chromedp.Run(b, chromedp.Evaluate[string](`location.href + "\n" + document.body.innerText`))
	return text
}

// waitForText waits until the page's URL or text contains each of wants.
func (b browser) waitForText(wants ...string) {
	b.t.Helper()
	for _, want := range wants {
		deadline := time.Now().Add(waitTimeout)
		for ; !strings.Contains(b.text(), want); time.Sleep(50 * time.Millisecond) {
			if time.Now().After(deadline) {
				b.t.Fatalf("no %q in %s", want, b.text())
			}
		}
	}
}

// expectRole waits until the console's header shows a role.
func (b browser) expectRole(role string) {
	b.t.Helper()
	b.waitForText("Log out")
	got, err := chromedp.Run(b, chromedp.Evaluate[string](`document.querySelector(".who .user span").textContent`))
	if err != nil || got != role {
		b.t.Errorf("got the role %q (%v), want %q", got, err, role)
	}
}

// logInToDex fills in Dex's password form and approves the request.
func (b browser) logInToDex(user string) {
	b.t.Helper()
	b.waitForPageWith("#password")
	b.do(chromedp.SendKeys(chromedp.ID("login"), user+"@example.com"),
		chromedp.SendKeys(chromedp.ID("password"), password), chromedp.Click(chromedp.ID("submit-login")))
	b.waitForPageWith(".theme-btn--success")
	b.do(chromedp.Click(chromedp.CSS(".theme-btn--success")))
}

// waitForPageWith waits until a page with an element has loaded completely. A click does not wait for the next page,
// whose elements exist before its style sheets and fonts have positioned them, so an early click can miss.
func (b browser) waitForPageWith(selector string) {
	b.t.Helper()
	expression := fmt.Sprintf(`document.querySelector(%q) !== null && document.readyState === "complete" &&
		document.fonts.status === "loaded"`, selector)
	for deadline := time.Now().Add(waitTimeout); ; time.Sleep(50 * time.Millisecond) {
		// The evaluation fails during a navigation.
		if isLoaded, err := chromedp.Run(b, chromedp.Evaluate[bool](expression)); err == nil && isLoaded {
			return
		}
		if time.Now().After(deadline) {
			b.t.Fatalf("no %s in %s", selector, b.text())
		}
	}
}

func expectContains(t *testing.T, text string, wants ...string) {
	t.Helper()
	for _, want := range wants {
		if !strings.Contains(text, want) {
			t.Errorf("no %q in %s", want, text)
		}
	}
}
