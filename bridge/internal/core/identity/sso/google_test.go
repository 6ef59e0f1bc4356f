package sso

import (
	"encoding/base64"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/fairlead/fairlead/internal/testing/must"
)

// fakeGoogle enforces Google's documented behavior for a user who has consented before. It replaces the client's
// transport, so no request leaves the process.
type fakeGoogle struct {
	authorization url.Values
	isRevoked     bool
}

func (g *fakeGoogle) RoundTrip(r *http.Request) (*http.Response, error) {
	w, body, query := httptest.NewRecorder(), map[string]any{}, g.authorization
	w.Header().Set("Content-Type", "application/json")
	_, secret, _ := r.BasicAuth()
	switch {
	case r.Method == http.MethodGet:
		body = map[string]any{"issuer": googleIssuer, "scopes_supported": []string{"openid", "email", "profile"},
			"authorization_endpoint": "https://fake.invalid/auth", "token_endpoint": "https://fake.invalid/token",
			"revocation_endpoint": "https://fake.invalid/revoke"}
	case r.URL.Path == "/revoke":
		g.isRevoked = true
	case strings.Contains(query.Get("scope"), "offline_access"):
		body["error"] = "invalid_scope"
	case secret+r.FormValue("client_secret") != query.Get("client_id")+"-secret":
		body["error"], body["error_description"] = "invalid_request", "client_secret is missing."
	default:
		claims := fmt.Appendf(nil, `{"iss":%q,"aud":%q,"nonce":%q,"exp":9999999999}`, googleIssuer,
			query.Get("client_id"), query.Get("nonce"))
		body["access_token"], body["id_token"] = "access", "e30."+base64.RawURLEncoding.EncodeToString(claims)+".x"
		if r.FormValue("code") != "" && (query.Get("client_id") == "desktop" ||
			query.Get("access_type") == "offline" && query.Get("prompt") == "consent") {
			body["refresh_token"] = "refresh"
		}
	}
	err := json.NewEncoder(w).Encode(body)
	return w.Result(), err
}

func TestClient_RefreshesWithFakeGoogle(t *testing.T) {
	file := filepath.Join(t.TempDir(), "secret")
	must.NoError(t, os.WriteFile(file, []byte("web-secret"), 0o600))
	for name, opts := range map[string]Options{
		"Console":            {ClientID: "web", ClientSecretFile: file},
		"OfflineAccessScope": {ClientID: "web", ClientSecretFile: file, Scopes: []string{"email", "offline_access"}},
		"CLI":                {ClientID: "desktop", PublicSecret: "desktop-secret"},
	} {
		t.Run(name, func(t *testing.T) {
			opts.Issuer = googleIssuer
			client, err := New(opts)
			must.NoError(t, err)
			google := &fakeGoogle{}
			client.http.Transport = google
			attempt, link, err := client.Begin(t.Context(), "http://127.0.0.1/callback")
			must.NoError(t, err)
			address, err := url.Parse(link)
			must.NoError(t, err)
			google.authorization = address.Query()
			tokens, err := client.Finish(t.Context(), attempt, url.Values{"state": {attempt.State}, "code": {"c0de"}})
			must.NoError(t, err)
			for range 2 { // The response to a refresh has no refresh token.
				tokens, err = client.Refresh(t.Context(), tokens.RefreshToken)
				must.NoError(t, err)
			}
			must.NoError(t, client.Revoke(t.Context(), tokens.RefreshToken))
			if google.isRevoked != (name == "CLI") {
				t.Errorf("revoked the grants of the project: %t", google.isRevoked)
			}
		})
	}
}
