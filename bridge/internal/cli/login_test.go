package cli

import (
	"encoding/json"
	"io"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/bridgetest"
	"github.com/fairlead/fairlead/bridge/internal/cli/cmdutil"
	"github.com/fairlead/fairlead/bridge/internal/cli/loginstore"
	"github.com/fairlead/fairlead/bridge/internal/core/store/storetest"
	"github.com/fairlead/fairlead/internal/testing/logbuffer"
	"github.com/fairlead/fairlead/internal/testing/must"
	"github.com/fairlead/fairlead/testenv/httpproxy"
)

// loginFixture is a bridge whose users log in with a fake provider.
type loginFixture struct {
	*bridgetest.Bridge

	provider *bridgetest.FakeProvider
}

func TestLogin_WithFakeProvider(t *testing.T) {
	t.Parallel()
	provider, c := bridgetest.StartFakeProvider(t), bridgetest.NewConfig(t, storetest.Migrated(t).DSN)
	provider.Configure(t, c)
	f := loginFixture{bridgetest.Run(t, c), provider}
	f.WaitForReady()
	for _, test := range []struct {
		name string
		run  func(*testing.T)
	}{
		{"NeedsNoFlagsUntilLogout", f.testLifecycle},
		{"FollowsThePrecedence", f.testPrecedence},
		{"SendsTheTokenOnlyToItsBridge", f.testTokenScope},
		{"RefreshesOnce", f.testRefresh},
		{"ExplainsFailures", f.testFailures},
		{"RejectsInvalidInput", f.testInvalidInput},
	} {
		t.Run(test.name, func(t *testing.T) {
			setEnv(t, "FAIRLEAD_CONFIG_DIR", filepath.Join(t.TempDir(), "config"))
			provider.Set(bridgetest.ProviderBehavior{})
			test.run(t)
		})
	}
}

// startCLI runs a command in the background until it prints a link. wait returns its output and exit code.
func startCLI(t *testing.T, args string) (link string, wait func() (string, int)) {
	t.Helper()
	o := newOptions(t)
	c, out, done := newRootCommand(o), &logbuffer.Buffer{}, make(chan error, 1)
	c.SetOut(out)
	c.SetErr(out)
	c.SetArgs(strings.Fields(args))
	go func() { done <- c.ExecuteContext(t.Context()) }()
	must.Eventually(t, time.Minute, "the command prints a link", func() bool {
		link = regexp.MustCompile(`http://\S+\?\S+`).FindString(out.String())
		return link != "" || len(done) > 0
	})
	return link, func() (string, int) {
		err := must.Receive(t, time.Minute, "the command ends", done)
		if err != nil {
			return out.String() + err.Error(), o.ExitCode(err)
		}
		return out.String(), 0
	}
}

// visit opens a link like a browser, and returns the text of the last page.
func visit(t *testing.T, client *http.Client, link string) string {
	t.Helper()
	response, err := client.Get(link)
	must.NoError(t, err)
	defer response.Body.Close()
	page, err := io.ReadAll(response.Body)
	must.NoError(t, err)
	return string(page)
}

// expectLogin runs "fairlead login" and follows its link.
func (f loginFixture) expectLogin(t *testing.T, args string, wantCode int, want string) {
	t.Helper()
	link, wait := startCLI(t, "login --no-browser "+args)
	if link != "" {
		address, err := url.Parse(link)
		must.NoError(t, err)
		visit(t, http.DefaultClient, address.Query().Get("redirect_uri")+"?state=stale&error=access_denied")
		if page := visit(t, http.DefaultClient, link); strings.Contains(page, "You are logged in") != (wantCode == 0) {
			t.Errorf("the browser shows %s", page)
		}
	}
	out, code := wait()
	if code != wantCode || !strings.Contains(out, want) {
		t.Fatalf("exit code %d, want %d and %q:\n%s", code, wantCode, want, out)
	}
	for _, secret := range f.provider.Stats().Secrets {
		if strings.Contains(out+f.Log(), secret) {
			t.Errorf("the output or the bridge log contains the secret %s", secret)
		}
	}
}

// ageLogin makes the refresh of the current login due, and optionally lets its ID token expire.
func ageLogin(t *testing.T, isExpired bool) {
	t.Helper()
	login, err := loginstore.Default(environmentOf(t).Get).Find("")
	must.NoError(t, err)
	if login.RefreshAt = time.Unix(1, 0); isExpired {
		login.ExpiresAt = login.RefreshAt
	}
	must.NoError(t, loginstore.Default(environmentOf(t).Get).Save(t.Context(), login))
}

func (f loginFixture) testLifecycle(t *testing.T) {
	var status struct{ CaPin string }
	_, body := f.Post("/fairlead.admin.v1.AdminService/GetStatus", "{}")
	must.NoError(t, json.Unmarshal([]byte(body), &status))
	secure := "https://" + f.Config.Admin.Address
	f.expectLogin(t, f.Config.Admin.Address, cmdutil.ExitUnreachable, "specify --pin or --ca-file")
	f.expectLogin(t, secure+"/console/accounts?q=a --pin "+status.CaPin, 0,
		"Logged in to "+secure+" as subject u1 (ada@example.com) with the operator role.")
	file := filepath.Join(environmentOf(t).Get("FAIRLEAD_CONFIG_DIR"), "logins.json")
	for path, want := range map[string]os.FileMode{file: 0o600, filepath.Dir(file): 0o700} {
		if info, err := os.Stat(path); err != nil || info.Mode().Perm() != want {
			t.Errorf("%s: %v, %v; want mode %o", path, info, err, want)
		}
	}
	expectOutput(t, "whoami", 0, "Role: operator", "Bridge: "+secure, "login with "+f.provider.URL)
	expectOutput(t, "token create --role viewer", 0, "Using the bridge at "+secure)
	expectOutput(t, "kubectl nobody -- get pods", cmdutil.ExitNotFound, `"nobody" not found`)
	expectOutput(t, "audit list", 0, "login", "ada@example.com")
	if out, _ := runCLI(t, "doctor --all"); !strings.Contains(out, f.provider.URL+" is reachable") {
		t.Errorf("the doctor does not check the provider:\n%s", out)
	}

	// Another login needs neither the URL nor the pin.
	f.provider.Set(bridgetest.ProviderBehavior{Claims: map[string]any{"groups": "team-a"}})
	expectOutput(t, "login --device", 0, "/activate and enter the code ABCD-EFGH", "account-manager role")
	expectOutput(t, "whoami -o json", 0, `"role": "account-manager"`, `"team-*"`)

	revocations := f.provider.Stats().Revocations
	expectOutput(t, "logout", 0, "Logged out of "+secure)
	if content, err := os.ReadFile(file); err != nil || strings.Contains(string(content), "Token") ||
		f.provider.Stats().Revocations != revocations+1 {
		t.Errorf("the login was not deleted and revoked: %s, %v", content, err)
	}
	expectOutput(t, "whoami", cmdutil.ExitUsage, "no kubeconfig found", "fairlead login URL")
	expectOutput(t, "logout", 0, "no current login")
	expectOutput(t, "logout "+secure, cmdutil.ExitNotFound, "not logged in to "+secure)
}

func (f loginFixture) testPrecedence(t *testing.T) {
	f.expectLogin(t, f.URL, 0, "Logged in")
	setEnv(t, "KUBECONFIG", kubeconfigForServer(t, stoppedServerURL(t)))
	other := stoppedServerURL(t)
	for _, c := range []struct{ env, args, want string }{
		{"", "", "login " + f.URL},
		{"", "--bridge " + f.URL + "/", "login " + f.URL},
		{"FAIRLEAD_BRIDGE=" + f.URL, "", "login " + f.URL},
		{"FAIRLEAD_BRIDGE=" + f.URL, "--token-file t", f.URL},
		{"FAIRLEAD_BRIDGE=" + f.URL, "--context staging", "pod"},
		{"FAIRLEAD_BRIDGE=" + other, "", "error"},
		{"FAIRLEAD_BRIDGE_CONTEXT=staging", "", "pod"},
		{"FAIRLEAD_ADMIN_TOKEN_FILE=t", "", cmdutil.DefaultBridgeURL},
	} {
		t.Run(c.env+" "+c.args, func(t *testing.T) {
			if name, value, found := strings.Cut(c.env, "="); found {
				setEnv(t, name, value)
			}
			o := newOptions(t)
			root := newRootCommand(o)
			root.SetContext(t.Context())
			must.NoError(t, root.ParseFlags(strings.Fields(c.args)))
			r, err := o.BridgeRoute()
			got := r.URL
			switch {
			case err != nil:
				got = "error"
			case r.PodClient != nil:
				got = "pod"
			case r.Login != nil:
				got = "login " + got
			}
			if got != c.want {
				t.Errorf("got route %s (%v), want %s", got, err, c.want)
			}
		})
	}
	expectOutput(t, "whoami --bridge "+f.URL+" --token-file "+f.Config.Admin.TokenFile, 0, "Credentials: token file")
	setEnv(t, "FAIRLEAD_ADMIN_TOKEN_FILE", f.Config.Admin.TokenFile)
	f.expectLogin(t, "", 0, "FAIRLEAD_ADMIN_TOKEN_FILE takes precedence")
}

func (f loginFixture) testTokenScope(t *testing.T) {
	other := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		t.Errorf("another server received a request for %s", r.URL)
	}))
	defer other.Close()
	var redirects atomic.Bool
	ingress := httpproxy.Start(t, httpproxy.Hooks{
		Request: func(w http.ResponseWriter, r *http.Request, next http.Handler) {
			if redirects.Load() {
				http.Redirect(w, r, other.URL+r.URL.Path, http.StatusTemporaryRedirect)
			} else {
				next.ServeHTTP(w, r)
			}
		},
	}, "http://"+f.Config.Admin.Address)
	f.expectLogin(t, f.URL, 0, "Logged in")
	f.expectLogin(t, ingress.URL, 0, "Logged in")
	expectOutput(t, "whoami", 0, "Bridge: "+ingress.URL)
	expectOutput(t, "whoami --bridge "+f.URL, 0, "Bridge: "+f.URL)
	expectOutput(t, "status --bridge "+other.URL, cmdutil.ExitUsage, "fairlead login "+other.URL)
	redirects.Store(true)
	expectOutput(t, "whoami", cmdutil.ExitUnreachable, "redirects to "+other.URL)
	// A logout does not switch to another bridge.
	expectOutput(t, "logout", 0, "Logged out of "+ingress.URL)
	expectOutput(t, "whoami", cmdutil.ExitUsage, "no kubeconfig found")
}

func (f loginFixture) testRefresh(t *testing.T) {
	f.expectLogin(t, f.URL, 0, "operator role")
	f.provider.Set(bridgetest.ProviderBehavior{Claims: map[string]any{"groups": "staff"}})
	before := f.provider.Stats().Refreshes
	for round := 1; round <= 2; round++ {
		ageLogin(t, true)
		var commands sync.WaitGroup
		for range 6 {
			commands.Go(func() { expectOutput(t, "whoami", 0, "Role: viewer") })
		}
		commands.Wait()
		if n := f.provider.Stats().Refreshes - before; n != round {
			t.Errorf("%d refreshes, want %d", n, round)
		}
	}
	f.provider.Set(bridgetest.ProviderBehavior{IsDown: true})
	ageLogin(t, false)
	expectOutput(t, "whoami", 0, "Role: viewer")
	if out, _ := runCLI(t, "doctor"); !strings.Contains(out, "single sign-on does not work") {
		t.Errorf("the doctor does not report the outage:\n%s", out)
	}
	ageLogin(t, true)
	expectOutput(t, "status", cmdutil.ExitUnreachable, "identity provider is unavailable", "--token-file")
	f.provider.Set(bridgetest.ProviderBehavior{})
	expectOutput(t, "whoami", 0, "Role: operator")

	f.provider.Set(bridgetest.ProviderBehavior{TokenError: "invalid_grant"})
	ageLogin(t, true)
	for _, command := range []string{"status", "kubectl a -- delete pod b", "console --no-browser"} {
		expectOutput(t, command, cmdutil.ExitDenied, "[redacted]", `run "fairlead login `+f.URL+`"`)
	}
	f.provider.Set(bridgetest.ProviderBehavior{IsDown: true})
	expectOutput(t, "logout", 0, "deleted, but not revoked", "Logged out")
}

func (f loginFixture) testFailures(t *testing.T) {
	f.expectLogin(t, f.URL, 0, "Logged in")
	type behavior = bridgetest.ProviderBehavior
	for _, c := range []struct {
		behavior behavior
		code     int
		want     string
	}{
		{behavior{IsDown: true}, cmdutil.ExitUnreachable, "identity provider is unavailable"},
		{behavior{AuthorizationError: "access_denied"}, cmdutil.ExitFailed, "approve the request"},
		{behavior{TokenError: "invalid_client"}, cmdutil.ExitFailed, `rejected the client "fairlead-cli"`},
		{behavior{Claims: map[string]any{"nonce": "other"}}, cmdutil.ExitFailed, "wrong nonce"},
		{behavior{Claims: map[string]any{"exp": 1}}, cmdutil.ExitDenied, "reason in the bridge log"},
		{behavior{Claims: map[string]any{"groups": "guests"}}, cmdutil.ExitDenied, "add one to a rule in admin.oidc"},
	} {
		f.provider.Set(c.behavior)
		f.expectLogin(t, f.URL, c.code, c.want)
	}
	// The earlier login is intact.
	expectOutput(t, "whoami", 0, "Role: operator")
}

func (f loginFixture) testInvalidInput(t *testing.T) {
	for args, want := range map[string]string{
		"":                            "specify the bridge's URL",
		"ftp://a":                     `invalid URL "ftp://a"`,
		"--bridge=":                   `invalid URL ""`,
		"http://fairlead.invalid":     "plain HTTP would expose your token",
		f.URL + " --bridge " + f.URL:  "either as an argument or with --bridge",
		f.URL + " --context prod":     "not to a cluster",
		f.URL + " --token-file token": "--token-file needs no login",
	} {
		expectOutput(t, "login "+args, cmdutil.ExitUsage, want)
	}
	other := httptest.NewServer(http.NotFoundHandler())
	defer other.Close()
	expectOutput(t, "login "+other.URL, cmdutil.ExitFailed, "set admin.sso.cliClientID")
	expectOutput(t, "login "+stoppedServerURL(t), cmdutil.ExitUnreachable, "cannot connect to the bridge")
	file := filepath.Join(environmentOf(t).Get("FAIRLEAD_CONFIG_DIR"), "logins.json")
	must.NoError(t, os.WriteFile(file, []byte(`{"logins": secret`), 0o600))
	expectOutput(t, "status", cmdutil.ExitFailed, file+" is damaged; delete it")
	expectOutput(t, "whoami --bridge "+f.URL+" --token-file "+f.Config.Admin.TokenFile, 0, "Role: operator")
}
