package admin

import (
	"net/http"

	"github.com/fairlead/fairlead/bridge/internal/api/respond"
)

// Route is one method and path of a REST API for people's programs.
type Route struct {
	Pattern string
	// Writes: it changes something. Such a route is for operators and account-managers, and its body is bounded; which
	// accounts the caller may change it asks by itself.
	Mutating bool
	Handle   http.HandlerFunc
}

// Reads is a route that changes nothing.
func ReadRoute(pattern string, handle http.HandlerFunc) Route {
	return Route{Pattern: pattern, Handle: handle}
}

// Writes is a route that changes something.
func WriteRoute(pattern string, handle http.HandlerFunc) Route {
	return Route{Pattern: pattern, Mutating: true, Handle: handle}
}

// Mount adds routes to a mux whose callers are known.
func Mount(mux *http.ServeMux, audit *Audit, routes []Route) {
	for _, r := range routes {
		mux.HandleFunc(r.Pattern, func(w http.ResponseWriter, request *http.Request) {
			if r.Mutating {
				c := &Change{
					Action:      "dynamic.call",
					Target:      request.Method + " " + request.URL.Path,
					Allowed:     CallerOf(request.Context()).isOperatorOrManager(),
					Requirement: requiresManager,
				}
				if err := audit.Authorize(request.Context(), c); err != nil {
					respond.Error(w, err)
					return
				}
				request.Body = http.MaxBytesReader(w, request.Body, maxRequestBytes)
			}
			r.Handle(w, request)
		})
	}
}
