package stubrpc

import (
	"context"
	"net/rpc"
)

// Call calls a method, and waits for its response until ctx is done.
func Call[Response any](ctx context.Context, client *rpc.Client, method string, request any) (Response, error) {
	var response, none Response
	select {
	case call := <-client.Go(method, request, &response, nil).Done:
		return response, call.Error
	case <-ctx.Done():
		return none, context.Cause(ctx)
	}
}
