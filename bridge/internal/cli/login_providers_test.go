package cli

import (
	"fmt"
	"net/http"
	"net/http/cookiejar"
	"strings"
	"testing"

	"github.com/fairlead/fairlead/bridge/internal/bridgetest"
	"github.com/fairlead/fairlead/bridge/internal/cli/cmdutil"
	"github.com/fairlead/fairlead/bridge/internal/cli/loginstore"
	"github.com/fairlead/fairlead/bridge/internal/core/config"
	"github.com/fairlead/fairlead/bridge/internal/core/identity/sso"
	"github.com/fairlead/fairlead/bridge/internal/core/store/storetest"
	"github.com/fairlead/fairlead/internal/testing/must"
	"github.com/fairlead/fairlead/testenv"
)

// startRecipe starts a bridge that follows a recipe of docs/reference/access.md. The rules are those of
// FakeProvider.Configure: operator, account manager and viewer.
func startRecipe(t *testing.T, behavior bridgetest.ProviderBehavior, configure func(*config.Admin)) loginFixture {
	setEnv(t, "FAIRLEAD_CONFIG_DIR", t.TempDir())
	provider, c := bridgetest.StartFakeProvider(t), bridgetest.NewConfig(t, storetest.Migrated(t).DSN)
	provider.Configure(t, c)
	provider.Set(behavior)
	c.Admin.SSO.CLIRedirectURL = behavior.CLIRedirectURL
	configure(&c.Admin)
	f := loginFixture{bridgetest.Run(t, c), provider}
	f.WaitForReady()
	return f
}

// expectUser logs in to the console and the CLI, refreshes the CLI's login, and checks the user each time.
func (f loginFixture) expectUser(t *testing.T, subject, role string) {
	t.Helper()
	jar, err := cookiejar.New(nil)
	must.NoError(t, err)
	browser := &http.Client{Jar: jar}
	visit(t, browser, f.URL+"/console/login/sso")
	if page := visit(t, browser, f.URL+"/console/accounts"); !strings.Contains(page, "subject "+subject+" ") ||
		!strings.Contains(page, ">"+role+"<") {
		t.Errorf("the console does not show %s with the %s role: %.2000s", subject, role, page)
	}
	f.expectLogin(t, f.URL, 0, "with the "+role+" role")
	ageLogin(t, true)
	expectOutput(t, "whoami", 0, "subject "+subject+" ", role)
}

func TestLogin_WithFakeOkta(t *testing.T) {
	t.Parallel()
	type claims = map[string]any
	okta := bridgetest.ProviderBehavior{Vendor: bridgetest.FakeOkta,
		CLIRedirectURL: fmt.Sprintf("http://127.0.0.1:%d/callback", testenv.FreePort(t))}
	f := startRecipe(t, okta, func(a *config.Admin) {
		a.OIDC[2].Claim, a.OIDC[2].Values = "email", []string{"viewer@example.com"}
	})
	f.expectUser(t, "u1", "operator")
	before := f.provider.Stats().UserInfoRequests
	expectOutput(t, "whoami", 0, "operator")
	if f.provider.Stats().UserInfoRequests != before {
		t.Error("the bridge did not cache UserInfo")
	}

	for _, c := range []struct {
		idToken, userInfo claims
		status, wantCode  int
		want              string
	}{
		{idToken: claims{"email": "viewer@example.com"}, want: "with the viewer role"},
		{idToken: claims{"groups": []string{"guests"}}, wantCode: cmdutil.ExitDenied, want: `no value of the "groups"`},
		{idToken: claims{"at_hash": "other"}, wantCode: cmdutil.ExitDenied, want: "not issued with the ID token"},
		{userInfo: claims{"sub": "u2"}, wantCode: cmdutil.ExitDenied, want: "another subject"},
		{userInfo: claims{"groups": "sre"}, wantCode: cmdutil.ExitDenied, want: `no "groups" claim`},
		{userInfo: claims{"groups": nil, "email": []string{"viewer@example.com"}}, wantCode: cmdutil.ExitDenied,
			want: "groups claim filter"},
		{userInfo: claims{"padding": strings.Repeat("x", 1<<16)}, wantCode: cmdutil.ExitDenied, want: "at most 64 KiB"},
		{status: http.StatusUnauthorized, wantCode: cmdutil.ExitDenied, want: "status 401"},
		{status: http.StatusTooManyRequests, wantCode: cmdutil.ExitUnreachable, want: "cannot verify"},
		{idToken: claims{"groups": []string{"sre"}}, status: http.StatusBadGateway, want: "with the operator role"},
	} {
		behavior := okta
		behavior.Claims, behavior.UserInfo, behavior.UserInfoStatus = c.idToken, c.userInfo, c.status
		f.provider.Set(behavior)
		f.expectLogin(t, f.URL, c.wantCode, c.want)
	}
	login, err := loginstore.Default(environmentOf(t).Get).Find("")
	must.NoError(t, err)
	if login.AccessToken != "" {
		t.Error("the CLI kept the access token of an ID token that has all claims")
	}

	// The first ID token had the groups, but the refreshed one does not.
	okta.UserInfo = claims{"groups": []string{"team-a"}}
	f.provider.Set(okta)
	ageLogin(t, true)
	expectOutput(t, "whoami", 0, "account-manager")
}

func TestLogin_WithFakeEntra(t *testing.T) {
	t.Parallel()
	entra := bridgetest.ProviderBehavior{Vendor: bridgetest.FakeEntra, CLIRedirectURL: "http://localhost/callback"}
	f := startRecipe(t, entra, func(a *config.Admin) { a.OIDC[0].Claim = "roles" })
	f.expectUser(t, bridgetest.FakeObjectID, "operator")
	if _, audit := f.Post("/fairlead.admin.v1.AdminService/ListAudit", "{}"); strings.Count(audit,
		"subject "+bridgetest.FakeObjectID) != 2 {
		t.Errorf("the logins are not recorded under the object ID: %s", audit)
	}
	// The oid claim of another provider identifies nobody.
	entra.Claims = map[string]any{"tid": bridgetest.FakeObjectID}
	f.provider.Set(entra)
	f.expectLogin(t, f.URL, 0, "subject u1-fairlead-cli ")
}

func TestLogin_WithFakeGoogle(t *testing.T) {
	t.Parallel()
	google := bridgetest.ProviderBehavior{Vendor: bridgetest.FakeGoogle, CLIRedirectURL: "http://127.0.0.1/callback"}
	f := startRecipe(t, google, func(a *config.Admin) {
		a.SSO.CLIPublicSecret = bridgetest.FakeCLIPublicSecret
		a.OIDC[0].Claim, a.OIDC[0].Values = "email", []string{"sre@example.com"}
		a.OIDC[2].Claim, a.OIDC[2].Values = "hd", []string{"example.com"}
	})
	// A personal account can have a verified address in the domain.
	f.expectLogin(t, f.URL, cmdutil.ExitDenied, `no "hd" claim; log in with a Google Workspace account`)
	for role, isVerified := range map[string]bool{"viewer": false, "operator": true} {
		google.Claims = map[string]any{"hd": "example.com", "email": "sre@example.com", "email_verified": isVerified}
		f.provider.Set(google)
		f.expectUser(t, "u1", role)
	}
	if strings.Contains(visit(t, http.DefaultClient, f.URL+sso.SettingsPath), bridgetest.FakeClientSecret) {
		t.Error("the bridge publishes the console's secret")
	}
}
