package admin

import (
	"context"
	"crypto/rand"
	"crypto/sha256"
	"crypto/subtle"
	"encoding/base64"
	"errors"
	"fmt"
	"io/fs"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"

	"connectrpc.com/connect"

	"github.com/fairlead/fairlead/bridge/internal/core/identity"
	"github.com/fairlead/fairlead/bridge/internal/core/identity/sso"
	"github.com/fairlead/fairlead/internal/textfile"
)

// minTokenLength is the minimum length of the admin token. Generated tokens are longer.
const minTokenLength = 16

// readOrCreateToken reads the token from file. If the file does not exist, it is created with access for the owner
// only.
func readOrCreateToken(file string) (string, error) {
	if file == "" {
		return "", errors.New("required setting is missing; specify a file path (the file is created if it does not exist)")
	}
	content, err := textfile.ReadSecret(file)
	if errors.Is(err, fs.ErrNotExist) {
		if err = createTokenFile(file); err == nil {
			content, err = textfile.ReadSecret(file)
		}
	}
	if err != nil {
		return "", err
	}
	info, err := os.Stat(file)
	if err != nil {
		return "", err
	}
	if info.Mode().Perm()&0o007 != 0 {
		return "", fmt.Errorf("%s is world-readable (mode %04o); restrict it with chmod 0600", file, info.Mode().Perm())
	}
	token := strings.TrimSpace(content)
	if len(token) < minTokenLength {
		return "", fmt.Errorf(
			"%s: token is too short (%d characters, minimum %d); delete the file and restart the bridge to generate a new token", file, len(token), minTokenLength)
	}
	return token, nil
}

// createTokenFile generates a token and links it into place from a temporary file. Readers never see a partial token,
// and only one of several concurrent writers wins.
func createTokenFile(file string) error {
	random := make([]byte, 32)
	if _, err := rand.Read(random); err != nil {
		return err
	}
	temporary, err := os.CreateTemp(filepath.Dir(file), ".fairlead-token-*")
	if err != nil {
		return err
	}
	defer func() { _ = os.Remove(temporary.Name()) }()
	_, err = temporary.WriteString("fla_" + base64.RawURLEncoding.EncodeToString(random) + "\n")
	if err := errors.Join(err, temporary.Close()); err != nil {
		return err
	}
	if err := os.Link(temporary.Name(), file); err != nil && !errors.Is(err, fs.ErrExist) {
		return err
	}
	return nil
}

var errInvalidToken = errors.New(
	`the admin token is missing or invalid; send "Authorization: Bearer TOKEN" with the token in the bridge's admin.tokenFile, a user token from "fairlead token create --role ROLE", or a token from an identity provider in admin.oidc`)

// TokenInvalidatedError is the cause of a context that was canceled because the caller's token was revoked or expired.
type TokenInvalidatedError struct{ name string }

func (e TokenInvalidatedError) Error() string {
	return e.name + " was revoked or has expired, so the request was canceled"
}

// withTokenLifetime returns a context that is canceled when the caller's token is revoked or expires.
func withTokenLifetime(ctx context.Context, id identity.Identity) (context.Context, func()) {
	if id.Invalidated == nil {
		return ctx, func() {}
	}
	ctx, cancel := context.WithCancelCause(ctx)
	var watch sync.WaitGroup
	watch.Go(func() {
		select {
		case <-id.Invalidated:
			cancel(TokenInvalidatedError{id.Name})
		case <-ctx.Done():
		}
	})
	return ctx, func() {
		cancel(nil)
		watch.Wait()
	}
}

var errCannotVerifyToken = errors.New("cannot verify the admin token right now; see the bridge log")

// requireAuth rejects requests without a valid token, and stores the caller in the context of all other requests.
func (s *Server) requireAuth(next http.Handler) http.Handler {
	return s.requireIdentity(next, func(r *http.Request, token string) (identity.Identity, error) {
		return s.authenticate(r.Context(), token)
	})
}

// requireIdentity is like requireAuth, but calls identify with the request's token.
func (s *Server) requireIdentity(next http.Handler,
	identify func(*http.Request, string) (identity.Identity, error)) http.Handler {
	errorWriter := connect.NewErrorWriter()
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		token, _ := strings.CutPrefix(r.Header.Get("Authorization"), "Bearer ")
		id, err := identify(r, withAccessToken(r, token))
		if err == nil {
			ctx, cancel := withTokenLifetime(r.Context(), id)
			defer cancel()
			next.ServeHTTP(w, r.WithContext(WithCaller(ctx, s.newCaller(r, id))))
			return
		}
		s.opts.Log.Warn("request rejected", "path", r.URL.Path, "remote", r.RemoteAddr, "reason", err.Error())
		code, status := connect.CodeUnauthenticated, http.StatusUnauthorized
		if errors.Is(err, identity.ErrUnavailable) {
			// Do not return the cause to the unauthenticated caller, because it can name the database or a token
			// issuer. It was logged above.
			code, status, err = connect.CodeUnavailable, http.StatusServiceUnavailable, errCannotVerifyToken
		}
		if identity.IsClaimError(err) {
			code, status = connect.CodePermissionDenied, http.StatusForbidden
		}
		if errorWriter.IsSupported(r) {
			_ = errorWriter.Write(w, r, connect.NewError(code, err))
			return
		}
		http.Error(w, err.Error(), status)
	})
}

// canViewProblems reports whether a request to a health endpoint carries a token that sees all accounts. It ignores a
// token that was sent in plaintext from another host, unless Options.AllowPlaintext is set.
func (s *Server) canViewProblems(r *http.Request) bool {
	token, bearer := strings.CutPrefix(r.Header.Get("Authorization"), "Bearer ")
	if !bearer || !s.opts.AllowPlaintext && !isLoopback(r) && !isTLS(r) {
		return false
	}
	id, err := s.authenticate(r.Context(), withAccessToken(r, token))
	return err == nil && !id.Role.IsLimited()
}

// withAccessToken returns the credential of a request that has a bearer token.
func withAccessToken(r *http.Request, token string) string {
	return sso.Tokens{IDToken: strings.TrimSpace(token), AccessToken: r.Header.Get(sso.AccessTokenHeader)}.Credential()
}

// authenticate returns the identity for a token, or for the credential of a login.
func (s *Server) authenticate(ctx context.Context, token string) (identity.Identity, error) {
	// Compare hashes, so that timing does not reveal the token's length.
	want, got := sha256.Sum256([]byte(s.adminToken)), sha256.Sum256([]byte(token))
	if subtle.ConstantTimeCompare(want[:], got[:]) == 1 {
		return identity.Identity{Name: "admin.tokenFile", Role: identity.RoleOperator}, nil
	}
	var id identity.Identity
	var err error
	token, accessToken := sso.SplitCredential(token)
	switch {
	case s.opts.Tokens != nil && identity.IsUserToken(token):
		id, err = s.opts.Tokens.AuthenticateUser(ctx, token)
	case s.opts.OIDC != nil && s.opts.SSO != nil && accessToken != "":
		id, err = s.opts.OIDC.IdentifyWithUserInfo(ctx, token, accessToken, s.opts.SSO)
	case s.opts.OIDC != nil && identity.LooksLikeJWT(token):
		id, err = s.opts.OIDC.Identify(ctx, token)
	default:
		return id, errInvalidToken
	}
	if errors.Is(err, identity.ErrUnauthenticated) && !identity.IsClaimError(err) {
		// Log the reason, but do not reveal it to the unauthenticated caller.
		s.opts.Log.Info("token rejected", "reason", err.Error())
		return id, errInvalidToken
	}
	if err == nil && id.Role == "" {
		err = errInvalidToken
	}
	return id, err
}

// requireOperator restricts a handler to operators. It protects the pprof endpoints, because profiles expose memory
// contents.
func requireOperator(next http.HandlerFunc) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		if !CallerFromContext(r.Context()).IsOperator() {
			http.Error(w, OperatorRequiredMessage, http.StatusForbidden)
			return
		}
		next(w, r)
	}
}
