// Package adminclient is the admin API client of the CLI and the console. Its methods take and return plain messages.
//
// The interfaces in adminv1connect mention connect.Request and connect.Response for every procedure. Go compiles these
// generic types again in each package that reaches such an interface, even through an unexported field or an unused
// method. This package wraps the public client, so that its users do not reach them. Connect's "simple" option gives
// the same signatures, but its output would be a second copy of adminv1connect, which is itself slow to compile.
package adminclient

import (
	"connectrpc.com/connect"

	"github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1/adminv1connect"
)

type client struct {
	service adminv1connect.AdminServiceClient
}

// New returns a client for the admin API at baseURL. Inlining it would expose the generic types to the caller.
//
//go:noinline
func New(httpClient connect.HTTPClient, baseURL string, options ...connect.ClientOption) Client {
	return &client{service: adminv1connect.NewAdminServiceClient(httpClient, baseURL, options...)}
}
