package admin

import (
	"context"
	"errors"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/fairlead/fairlead/bridge/internal/core/identity"
	"github.com/fairlead/fairlead/bridge/internal/core/store"
)

func TestReadyz_FailsUntilStartupExceptInSidecar(t *testing.T) {
	noDatabase := []string{"no database"}
	for _, test := range []struct {
		name                string
		isSidecar, complete bool
		problems            []string
		code                int
		body                string
	}{
		{"a starting sidecar", true, false, noDatabase, http.StatusOK,
			"ok\n[-] no database\n[-] waits for its database\n"},
		{"a starting standalone bridge", false, false, noDatabase, http.StatusServiceUnavailable,
			"waits for its database\n"},
		{"a database outage after startup", false, true, noDatabase, http.StatusOK, "ok\n[-] no database\n"},
	} {
		s := &Server{adminToken: "the token of an operator", opts: Options{Probes: Probes{
			IsSidecar: test.isSidecar,
			Ready:     func() (bool, string) { return test.complete, "waits for its database" },
			Problems:  func() []string { return test.problems },
		}}}
		recorder, request := httptest.NewRecorder(), httptest.NewRequest(http.MethodGet, "/readyz", nil)
		request.RemoteAddr = "127.0.0.1:4711"
		request.Header.Set("Authorization", "Bearer "+s.adminToken)
		s.readyz(recorder, request)
		if recorder.Code != test.code || recorder.Body.String() != test.body {
			t.Errorf("%s: %d %q, want %d %q", test.name, recorder.Code, recorder.Body, test.code, test.body)
		}
	}
}

// Problems can contain the addresses of databases and API servers, so unauthenticated callers get only their number.
func TestHealth_HidesProblemsWithoutToken(t *testing.T) {
	const secret = "the database 10.1.2.3:3306 does not answer"
	tokens := identity.NewTokenManager(unavailableTokenStore{}, slog.New(slog.DiscardHandler))
	s := &Server{adminToken: "the token of an operator", opts: Options{
		Log: slog.New(slog.DiscardHandler), Tokens: tokens,
		Probes: Probes{Ready: func() (bool, string) { return true, "" },
			Problems: func() []string { return []string{secret, "account prod: no route to host"} }},
		NewConnectHandler: newUnimplementedHandler,
	}}
	for _, c := range []struct {
		name, path, remote, token string
		wantDetails               bool
	}{
		{"a probe", "/readyz", "192.0.2.7:1", "", false},
		{"a local caller without a token", "/healthz", "127.0.0.1:1", "", false},
		{"a wrong token", "/healthz", "127.0.0.1:1", "guessed", false},
		{"a token that cannot be looked up", "/healthz", "127.0.0.1:1", "fla_guessed", false},
		{"a remote token in plaintext", "/healthz", "192.0.2.7:1", s.adminToken, false},
		{"an operator", "/healthz", "127.0.0.1:1", s.adminToken, true},
		{"an operator", "/readyz", "127.0.0.1:1", s.adminToken, true},
	} {
		request, recorder := httptest.NewRequest(http.MethodGet, c.path, nil), httptest.NewRecorder()
		request.RemoteAddr = c.remote
		if c.token != "" {
			request.Header.Set("Authorization", "Bearer "+c.token)
		}
		s.Handler().ServeHTTP(recorder, request)
		text := recorder.Body.String()
		if recorder.Code != http.StatusOK || strings.Contains(text, secret) != c.wantDetails ||
			strings.Contains(text, "2 problems") == c.wantDetails {
			t.Errorf("%s, %s: %d %s", c.name, c.path, recorder.Code, text)
		}
	}
	// The reason why a token lookup failed is hidden too.
	request, recorder := httptest.NewRequest(http.MethodGet, "/v1/accounts", nil), httptest.NewRecorder()
	request.RemoteAddr = "127.0.0.1:1"
	request.Header.Set("Authorization", "Bearer fla_guessed")
	s.Handler().ServeHTTP(recorder, request)
	if recorder.Code != http.StatusServiceUnavailable || strings.Contains(recorder.Body.String(), "10.1.2.3") {
		t.Errorf("%d %s", recorder.Code, recorder.Body)
	}
}

// unavailableTokenStore is a token store whose database is unreachable.
type unavailableTokenStore struct{ identity.TokenStore }

func (unavailableTokenStore) TokenByHash(context.Context, [32]byte) (store.Token, bool, error) {
	return store.Token{}, false, errors.New("dial tcp 10.1.2.3:3306: connection refused")
}
