package cmdutil

import (
	"cmp"
	"context"
	"os"
	"path"
	"strings"
	"time"

	"connectrpc.com/connect"
	"github.com/spf13/cobra"

	"github.com/fairlead/fairlead/bridge/internal/admin/adminclient"
	"github.com/fairlead/fairlead/internal/backoff"
	"github.com/fairlead/fairlead/internal/versions"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
	"github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1/adminv1connect"
)

// AdminClient is the admin API client. The alias is convenient for passing a method to Call, as in Call(o, c,
// AdminClient.ListTokens, &adminv1.ListTokensRequest{}).
type AdminClient = adminclient.Client

// Call calls a procedure of the admin API and returns the response message.
func Call[Q, A any](
	o *Options, c *cobra.Command,
	procedure func(AdminClient, context.Context, *Q) (*A, error), request *Q,
) (*A, error) {
	client, err := o.Client()
	if err != nil {
		return nil, err
	}
	return procedure(client, c.Context(), request)
}

// lookupTimeout limits requests for optional information, such as shell completions and hints.
const lookupTimeout = 3 * time.Second

// CallWithShortTimeout is like Call, but fails after lookupTimeout. It does not retry and shows no progress message.
func CallWithShortTimeout[Q, A any](
	ctx context.Context, o *Options,
	procedure func(AdminClient, context.Context, *Q) (*A, error), request *Q,
) (*A, error) {
	quiet := *o
	quiet.RetryReads = false
	quiet.IsTerminal = func(any) bool { return false }
	client, err := quiet.Client()
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, lookupTimeout)
	defer cancel()
	return procedure(client, ctx, request)
}

// Client returns a client for the admin API. It does not contact the cluster or the bridge until the first request.
func (o *Options) Client() (AdminClient, error) {
	r, err := o.BridgeRoute()
	if err != nil {
		return nil, err
	}
	client, err := o.httpClient(r)
	if err != nil {
		return nil, err
	}
	if o.discoveryState != nil {
		o.discoveryState.route.Store(&r)
	}
	return adminclient.New(client, r.URL, connect.WithInterceptors(&clientInterceptor{o})), nil
}

// clientInterceptor shows a progress message, and converts errors to messages for the user.
type clientInterceptor struct{ options *Options }

func (c *clientInterceptor) WrapUnary(next connect.UnaryFunc) connect.UnaryFunc {
	return func(ctx context.Context, r connect.AnyRequest) (connect.AnyResponse, error) {
		o, procedure := c.options, r.Spec().Procedure
		if !isReadOnly(procedure) {
			if err := o.PrintSelectedBridgeOnce(ctx); err != nil {
				return nil, err
			}
		}
		done := o.StartProgress(os.Stderr, cmp.Or(o.ProgressMessage, "waiting for "+o.DescribeBridge()))
		defer done()
		for deadline := time.Now().Add(WatchRetryTimeout); ; {
			stopWatch := o.WatchDatabase(ctx)
			response, err := next(ctx, r)
			stopWatch(connect.IsWireError(err) && connect.CodeOf(err) == connect.CodeUnavailable)
			switch {
			case err == nil:
				return response, o.checkBridgeVersion(response)
			case !isReadOnly(procedure):
				return response, o.ExplainWriteError(err)
			case !o.RetryReads || !isBridgeRestarting(err) || time.Now().After(deadline):
				return response, o.ExplainError(err)
			}
			if err := backoff.Sleep(ctx, WatchInterval); err != nil {
				return nil, err
			}
		}
	}
}

// checkBridgeVersion returns an error if a response shows that the bridge is too old for this CLI.
func (o *Options) checkBridgeVersion(response connect.AnyResponse) error {
	status, isStatus := response.Any().(*adminv1.GetStatusResponse)
	if !isStatus {
		return nil
	}
	if err := versions.CheckPeer(o.DescribeBridge(), status.GetVersion()); err != nil {
		return NewError(ExitUnreachable, err.Error())
	}
	return nil
}

// isReadOnly reports whether a procedure is known to change nothing.
func isReadOnly(procedure string) bool {
	name := path.Base(procedure)
	return strings.HasPrefix(name, "Get") || strings.HasPrefix(name, "List") ||
		procedure == adminv1connect.AdminServiceDiagnoseProcedure ||
		procedure == adminv1connect.AdminServiceDiffManifestsProcedure ||
		procedure == adminv1connect.AdminServicePreviewGroupProcedure ||
		procedure == adminv1connect.AdminServicePreviewAccountRemovalProcedure ||
		procedure == adminv1connect.AdminServicePlanMigrationProcedure
}

func (c *clientInterceptor) WrapStreamingClient(next connect.StreamingClientFunc) connect.StreamingClientFunc {
	return next
}

func (c *clientInterceptor) WrapStreamingHandler(next connect.StreamingHandlerFunc) connect.StreamingHandlerFunc {
	return next
}
