package main

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"os"
	"path"
	"strings"
	"time"

	"connectrpc.com/connect"
	"github.com/spf13/cobra"

	"github.com/fairlead/fairlead/internal/backoff"
	"github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1/adminv1connect"
)

// api has the procedures of the admin API: ask(o, c, api.ListTokens, &adminv1.ListTokensRequest{}).
type api = adminv1connect.AdminServiceClient

// ask calls a procedure at the bridge and returns its answer.
func ask[Q, A any](
	o *options, c *cobra.Command,
	procedure func(api, context.Context, *connect.Request[Q]) (*connect.Response[A], error), question *Q,
) (*A, error) {
	client, err := o.client()
	if err != nil {
		return nil, err
	}
	response, err := procedure(client, c.Context(), connect.NewRequest(question))
	if err != nil {
		return nil, err
	}
	return response.Msg, nil
}

// lookupTimeout limits requests for optional information, such as shell completions and hints.
const lookupTimeout = 3 * time.Second

// lookUp is like ask, but gives up after lookupTimeout and never shows progress.
func lookUp[Q, A any](
	ctx context.Context, o *options,
	procedure func(api, context.Context, *connect.Request[Q]) (*connect.Response[A], error), request *Q,
) (*A, error) {
	quiet := *o
	quiet.retryReads = false
	quiet.terminal = func(any) bool { return false }
	client, err := quiet.client()
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, lookupTimeout)
	defer cancel()
	response, err := procedure(client, ctx, connect.NewRequest(request))
	if err != nil {
		return nil, err
	}
	return response.Msg, nil
}

// client returns a client for the admin API. It does not contact the cluster or the bridge until the first request.
func (o *options) client() (api, error) {
	r, err := o.route()
	if err != nil {
		return nil, err
	}
	calls, transport := &caller{options: o}, r.transport
	if o.tokenFile == "" {
		transport = r.pod.AdminTransport()
	} else if calls.token, err = o.readTokenFile(); err != nil {
		return nil, err
	}
	return adminv1connect.NewAdminServiceClient(&http.Client{Transport: transport}, r.url,
		connect.WithInterceptors(calls)), nil
}

// caller authenticates requests, shows progress, and explains failures.
type caller struct {
	// token is empty if the transport adds the pod's admin token.
	token   string
	options *options
}

func (c *caller) WrapUnary(next connect.UnaryFunc) connect.UnaryFunc {
	return func(ctx context.Context, r connect.AnyRequest) (connect.AnyResponse, error) {
		o, procedure := c.options, r.Spec().Procedure
		c.authenticate(r.Header())
		if !isReadOnly(procedure) {
			if err := o.announceBridge(ctx); err != nil {
				return nil, err
			}
		}
		done := o.progress(os.Stderr, cmp.Or(o.doing, "waiting for "+o.bridgeName()))
		defer done()
		for deadline := time.Now().Add(watchRetryTimeout); ; {
			response, err := next(ctx, r)
			switch {
			case connect.CodeOf(err) == connect.CodeUnimplemented && isRolloutProcedure(procedure):
				return nil, &failure{exitUnreachable, fmt.Sprintf("%s does not support this command; upgrade the "+
					"bridge to the version of this CLI, or check that --bridge is its admin address", o.bridgeName())}
			case !isReadOnly(procedure):
				return response, o.explainChange(err)
			case !o.retryReads || !isBridgeRestarting(err) || time.Now().After(deadline):
				return response, o.explain(err)
			}
			if err := backoff.Sleep(ctx, watchInterval); err != nil {
				return nil, err
			}
		}
	}
}

func (c *caller) authenticate(header http.Header) {
	if c.token != "" {
		header.Set("Authorization", "Bearer "+c.token)
	}
}

// isReadOnly reports whether a procedure is known to change nothing.
func isReadOnly(procedure string) bool {
	name := path.Base(procedure)
	return strings.HasPrefix(name, "Get") || strings.HasPrefix(name, "List") ||
		procedure == adminv1connect.AdminServiceDiagnoseProcedure ||
		procedure == adminv1connect.AdminServicePlanMigrationProcedure
}

// isRolloutProcedure reports whether a procedure is one that bridges of release 0.2.0 and earlier lack.
func isRolloutProcedure(procedure string) bool {
	return procedure == adminv1connect.AdminServiceListRolloutsProcedure ||
		procedure == adminv1connect.AdminServiceAbortRolloutsProcedure
}

func (c *caller) WrapStreamingClient(next connect.StreamingClientFunc) connect.StreamingClientFunc {
	return func(ctx context.Context, spec connect.Spec) connect.StreamingClientConn {
		conn := next(ctx, spec)
		c.authenticate(conn.RequestHeader())
		return conn
	}
}

func (c *caller) WrapStreamingHandler(next connect.StreamingHandlerFunc) connect.StreamingHandlerFunc {
	return next
}
