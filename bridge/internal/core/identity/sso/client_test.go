package sso_test

import (
	"encoding/json"
	"maps"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"testing"

	"github.com/fairlead/fairlead/bridge/internal/core/identity/sso"
	"github.com/fairlead/fairlead/internal/testing/must"
)

// begin starts a login with a fake provider that publishes the given metadata, and returns the link.
func begin(t *testing.T, metadata map[string]any, scopes ...string) (string, error) {
	t.Helper()
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		issuer := "http://" + r.Host
		all := map[string]any{"issuer": issuer, "authorization_endpoint": issuer + "/a",
			"token_endpoint": issuer + "/t"}
		maps.Copy(all, metadata)
		_ = json.NewEncoder(w).Encode(all) // The client stops reading an oversized response.
	}))
	defer server.Close()
	client, err := sso.New(sso.Options{Issuer: server.URL, ClientID: "fairlead", Scopes: scopes})
	must.NoError(t, err)
	_, link, err := client.Begin(t.Context(), "http://127.0.0.1/callback")
	return link, err
}

func TestBegin_SelectsScopes(t *testing.T) {
	for _, c := range []struct{ supported, configured, want string }{
		{"", "", "openid profile email"},
		{"openid email profile", "", "openid profile email"},
		{"openid email groups profile offline_access phone", "", "openid profile email groups offline_access"},
		{"openid email", "roles openid", "openid roles"},
	} {
		link, err := begin(t, map[string]any{"scopes_supported": strings.Fields(c.supported)},
			strings.Fields(c.configured)...)
		must.NoError(t, err)
		address, err := url.Parse(link)
		must.NoError(t, err)
		if got := address.Query().Get("scope"); got != c.want {
			t.Errorf("%+v: got %q", c, got)
		}
	}
}

func TestBegin_RejectsUnusableProviders(t *testing.T) {
	for want, metadata := range map[string]map[string]any{
		"does not support PKCE with S256":          {"code_challenge_methods_supported": []string{"plain"}},
		`calls itself "https://login.invalid/"`:    {"issuer": "https://login.invalid/"},
		`invalid endpoint "file:///a"`:             {"authorization_endpoint": "file:///a"},
		`invalid endpoint "http://login.invalid/"`: {"token_endpoint": "http://login.invalid/"},
		`invalid endpoint ""`:                      {"token_endpoint": ""},
		"too large":                                {"padding": strings.Repeat("x", 2<<20)},
	} {
		if _, err := begin(t, metadata); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}
