package admin

import (
	"encoding/json"
	"errors"
	"net"
	"net/http"
	"slices"

	"github.com/fairlead/fairlead/bridge/internal/core/identity"
	"github.com/fairlead/fairlead/bridge/internal/core/identity/sso"
)

// LoginAction is the action of a login in the audit log.
const LoginAction = "login"

// logIn authenticates a token and records the login. client is the program that the user logs in to. Only the attempts
// of verified users are recorded, so that anonymous callers cannot fill the audit log.
func (s *Server) logIn(r *http.Request, token, client string) (identity.Identity, error) {
	id, err := s.authenticate(r.Context(), token)
	user := id
	if claimErr, found := errors.AsType[*identity.ClaimError](err); found {
		user = identity.Identity{Name: claimErr.Actor}
	} else if err != nil {
		return id, err
	}
	remote, _, _ := net.SplitHostPort(r.RemoteAddr)
	s.opts.Audit.Record(WithCaller(r.Context(), Caller{Identity: user, remoteHost: remote}),
		&AccessDecision{Action: LoginAction, Detail: "client=" + client}, err)
	return id, err
}

// mountLogin serves the routes that "fairlead login" and "fairlead whoami" use.
func (s *Server) mountLogin(mux *http.ServeMux) {
	mux.Handle("GET "+sso.SettingsPath, s.requireTLS(http.HandlerFunc(s.serveLoginSettings)))
	mux.Handle("GET "+sso.UserPath, s.requireTLS(s.requireAuth(http.HandlerFunc(serveUser))))
	mux.Handle("POST "+sso.LoginPath, s.requireTLS(s.requireIdentity(http.HandlerFunc(serveUser),
		func(r *http.Request, token string) (identity.Identity, error) { return s.logIn(r, token, "cli") })))
}

func (s *Server) serveLoginSettings(w http.ResponseWriter, _ *http.Request) {
	if s.opts.CLILogin == nil {
		http.Error(w, "single sign-on is not configured for the CLI; set admin.sso.cliClientID", http.StatusNotFound)
		return
	}
	writeJSON(w, s.opts.CLILogin)
}

func serveUser(w http.ResponseWriter, r *http.Request) {
	caller := CallerFromContext(r.Context())
	user := sso.User{Name: caller.Actor(), Role: string(caller.Role), RoleHint: caller.RoleHint}
	if caller.Role.IsManager() {
		user.Accounts = slices.Compact(slices.Sorted(slices.Values(caller.Patterns)))
	}
	if set := VisibilityFromContext(r.Context()).AccountSet(); set != nil {
		user.VisibleAccounts = slices.Sorted(slices.Values(slices.Concat(set.Patterns, set.Names)))
	}
	writeJSON(w, user)
}

func writeJSON(w http.ResponseWriter, value any) {
	w.Header().Set("Content-Type", "application/json")
	w.Header().Set("Cache-Control", "no-store")
	_ = json.NewEncoder(w).Encode(value) // The client may have disconnected.
}
