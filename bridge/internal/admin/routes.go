package admin

import (
	"errors"
	"net/http"

	"connectrpc.com/connect"

	"github.com/fairlead/fairlead/bridge/internal/admin/api/respond"
	"github.com/fairlead/fairlead/bridge/internal/base/requestbudget"
)

// Route is one method and path of a REST API.
type Route struct {
	Pattern string
	// Mutating is true if the route makes changes. Such a route requires the operator or account-manager role, and its
	// body size is limited. The handler must check the permission for each account.
	Mutating bool
	Handle   http.HandlerFunc

	isScopeAware bool
}

// restCallAction is the audit log action of a denied REST request.
const restCallAction = "dynamic.call"

// ScopeAware returns a route that is also open to the team roles. Its handler must reveal nothing about the accounts
// that VisibilityFromContext excludes.
func (r Route) ScopeAware() Route {
	r.isScopeAware = true
	return r
}

// ReadRoute returns a read-only route.
func ReadRoute(pattern string, handle http.HandlerFunc) Route {
	return Route{Pattern: pattern, Handle: handle}
}

// WriteRoute returns a mutating route.
func WriteRoute(pattern string, handle http.HandlerFunc) Route {
	return Route{Pattern: pattern, Mutating: true, Handle: handle}
}

// withBudget returns routes whose requests must fit in a budget.
func withBudget(budget *requestbudget.Budget, routes []Route) (limited []Route) {
	for _, route := range routes {
		handle := route.Handle
		route.Handle = func(w http.ResponseWriter, r *http.Request) {
			release, err := budget.Admit(w, r)
			if err != nil {
				writeAdmissionError(w, err)
				return
			}
			defer release()
			handle(w, r)
		}
		limited = append(limited, route)
	}
	return limited
}

func writeAdmissionError(w http.ResponseWriter, err error) {
	if connect.CodeOf(err) == connect.CodeResourceExhausted {
		respond.ErrorMessage(w, http.StatusRequestEntityTooLarge, errors.Unwrap(err).Error())
		return
	}
	respond.Error(w, err)
}

// MountRoutes registers routes on a mux whose requests are already authenticated.
func MountRoutes(mux *http.ServeMux, audit *Auditor, routes []Route) {
	for _, r := range routes {
		mux.HandleFunc(r.Pattern, func(w http.ResponseWriter, request *http.Request) {
			if r.Mutating {
				c := &AccessDecision{
					Action:             restCallAction,
					Target:             request.Method + " " + request.URL.Path,
					Allowed:            CallerFromContext(request.Context()).isOperatorOrManager(),
					RequiredPermission: operatorOrManagerRequiredMessage,
				}
				if err := audit.Authorize(request.Context(), c); err != nil {
					respond.Error(w, err)
					return
				}
				request.Body = http.MaxBytesReader(w, request.Body, maxRequestBytes)
			}
			if err := audit.authorizeScope(request.Context(), r.Pattern, r.isScopeAware); err != nil {
				respond.Error(w, err)
				return
			}
			r.Handle(w, request)
		})
	}
}
