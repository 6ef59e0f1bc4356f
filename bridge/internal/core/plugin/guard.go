package plugin

import (
	"crypto/x509"
	"errors"
	"fmt"
	"mime"
	"net"
	"net/http"
	"strings"

	"connectrpc.com/connect"

	"github.com/fairlead/fairlead/bridge/internal/core/identity"
	"github.com/fairlead/fairlead/internal/versions"
	"github.com/fairlead/fairlead/proto/gen/fairlead/clouddriver/v1/clouddriverv1connect"
)

// requirePluginCaller is middleware that rejects every request that is not from the plugin. It authenticates the caller
// by the shared secret or a client certificate, which browsers and other programs on the host do not have. It also
// checks the host, the method and the content type, as a defense against requests forged by a web page or through DNS
// rebinding.
func (s *Server) requirePluginCaller(next http.Handler) http.Handler {
	writer := connect.NewErrorWriter()
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		recordRejection := func(reason string) {
			s.rejectedRequests.Inc()
			s.opts.Log.Warn("request rejected", "path", r.URL.Path, "remote", r.RemoteAddr, "reason", reason)
		}
		reject := func(status int, text string) {
			recordRejection(text)
			http.Error(w, text, status)
		}
		switch {
		case s.opts.RemoteAuth == nil && !isLoopbackHost(r.Host):
			reject(http.StatusForbidden,
				"permission_denied: Host "+r.Host+" is not a loopback name; use 127.0.0.1 or localhost")
			return
		case r.Method != http.MethodPost:
			w.Header().Set("Allow", http.MethodPost)
			reject(http.StatusMethodNotAllowed, "only POST is accepted")
			return
		case !isJSONContentType(r.Header.Get("Content-Type")):
			reject(http.StatusUnsupportedMediaType,
				"Content-Type must be application/json (unary calls) or application/connect+json (streams)")
			return
		}
		caller, err := s.authenticate(r)
		// A remote plugin cannot be identified without the database, which has its own checks.
		if err != nil && (s.opts.RemoteAuth == nil || !errors.Is(err, identity.ErrUnavailable)) {
			s.callTracker.recordRejection(r.UserAgent(), err)
		}
		switch {
		case errors.Is(err, identity.ErrUnavailable):
			s.opts.Log.Warn("temporarily unable to authenticate the caller", "path", r.URL.Path, "remote", r.RemoteAddr,
				"error", err)
			_ = writer.Write(w, r, connect.NewError(connect.CodeUnavailable, err))
			return
		case err != nil:
			recordRejection(err.Error())
			_ = writer.Write(w, r, connect.NewError(connect.CodeUnauthenticated, err))
			return
		}
		pluginVersion, _ := strings.CutPrefix(r.UserAgent(), userAgentPrefix)
		if err := versions.CheckPeer("the Clouddriver plugin", pluginVersion); err != nil {
			s.callTracker.recordRejection(r.UserAgent(), err)
			recordRejection(err.Error())
			_ = writer.Write(w, r, connect.NewError(connect.CodeFailedPrecondition, err))
			return
		}
		ctx, stop := withIdentityCheck(r.Context(), caller,
			r.URL.Path == clouddriverv1connect.ClouddriverServiceWatchAccountsProcedure)
		defer stop()
		next.ServeHTTP(w, r.WithContext(ctx))
	})
}

// authenticate returns the identity of the caller. All callers that use the shared secret have the zero identity.
func (s *Server) authenticate(r *http.Request) (identity.Identity, error) {
	if s.opts.RemoteAuth != nil {
		var chain []*x509.Certificate
		if r.TLS != nil {
			chain = r.TLS.PeerCertificates
		}
		caller, err := s.opts.RemoteAuth.Identify(r.Context(), chain)
		if err == nil {
			s.callTracker.recordExpiry(caller)
		}
		return caller, err
	}
	token, bearer := strings.CutPrefix(r.Header.Get("Authorization"), "Bearer ")
	valid, err := s.secret.matches(strings.TrimSpace(token))
	if err != nil {
		return identity.Identity{}, fmt.Errorf("%w: %w", identity.ErrUnavailable, err)
	}
	if !bearer || !valid {
		return identity.Identity{}, errWrongSecret
	}
	return identity.Identity{}, nil
}

func isJSONContentType(header string) bool {
	content, _, err := mime.ParseMediaType(header)
	return err == nil && (content == "application/json" || content == "application/connect+json")
}

func isLoopbackHost(host string) bool {
	name, _, err := net.SplitHostPort(host)
	if err != nil {
		name = strings.Trim(host, "[]")
	}
	if strings.EqualFold(name, "localhost") {
		return true
	}
	ip := net.ParseIP(name)
	return ip != nil && ip.IsLoopback()
}
