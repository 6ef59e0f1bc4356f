package operationsapi

import (
	"context"
	"crypto/ed25519"
	"errors"
	"fmt"
	"time"

	"connectrpc.com/connect"

	"github.com/fairlead/fairlead/bridge/internal/admin"
	"github.com/fairlead/fairlead/bridge/internal/admin/api/respond"
	"github.com/fairlead/fairlead/bridge/internal/admin/receipt"
	"github.com/fairlead/fairlead/bridge/internal/core/identity"
	"github.com/fairlead/fairlead/bridge/internal/core/store"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
)

// maxReceipts limits the receipts in one response.
const maxReceipts = 1000

// ReceiptsHandler serves the admin API procedures for receipts, which are signed records of changes to clusters.
type ReceiptsHandler struct {
	// ListMutations lists the mutating operations in the history, oldest first.
	ListMutations func(ctx context.Context, f store.OperationFilter,
		after store.OperationCursor) ([]store.Operation, error)
	// LoadSigningKey returns the signing key that all bridges share.
	LoadSigningKey func(ctx context.Context) (ed25519.PrivateKey, error)
}

// ListReceipts returns a page of signed receipts.
func (s *ReceiptsHandler) ListReceipts(ctx context.Context,
	r *connect.Request[adminv1.ListReceiptsRequest]) (*connect.Response[adminv1.ListReceiptsResponse], error) {
	var after store.OperationCursor
	if text := r.Msg.GetAfter(); text != "" {
		if _, err := fmt.Sscanf(text, "%d-%s", &after.StartedAt, &after.ID); err != nil {
			return nil, connect.NewError(connect.CodeInvalidArgument,
				fmt.Errorf("after: invalid value %q: must be the \"next\" value from an earlier response", text))
		}
	}
	limit := int(r.Msg.GetLimit())
	if limit == 0 || limit > maxReceipts {
		limit = maxReceipts
	}
	key, err := s.signingKey(ctx)
	if err != nil {
		return nil, err
	}
	filter := store.OperationFilter{
		Accounts:    admin.VisibilityFromContext(ctx).AccountSet(),
		Execution:   r.Msg.GetExecution(),
		Application: r.Msg.GetApplication(),
		Group:       r.Msg.GetGroup(),
		MaxAge:      secondsToDuration(r.Msg.GetSinceSeconds()),
		Limit:       limit,
	}
	list, err := s.ListMutations(ctx, filter, after)
	if err != nil {
		return nil, respond.Unavailable(err)
	}
	response := &adminv1.ListReceiptsResponse{Filtered: filter.Execution+filter.Application+filter.Group != ""}
	for i := range list {
		if !admin.CanViewTarget(ctx, list[i].Account, list[i].User, list[i].Target) {
			continue
		}
		line, err := receipt.Sign(&list[i], key)
		if err != nil {
			return nil, connect.NewError(connect.CodeInternal, err)
		}
		response.Receipts = append(response.Receipts, line)
	}
	if len(list) == limit {
		last := list[len(list)-1]
		response.Next = fmt.Sprintf("%d-%s", last.Started, last.ID)
	}
	return connect.NewResponse(response), nil
}

// GetReceiptKey returns the public key that verifies receipts.
func (s *ReceiptsHandler) GetReceiptKey(ctx context.Context,
	_ *connect.Request[adminv1.GetReceiptKeyRequest]) (*connect.Response[adminv1.GetReceiptKeyResponse], error) {
	key, err := s.signingKey(ctx)
	if err != nil {
		return nil, err
	}
	text, err := receipt.EncodePublicKey(key.Public().(ed25519.PublicKey))
	if err != nil {
		return nil, connect.NewError(connect.CodeInternal, err)
	}
	return connect.NewResponse(&adminv1.GetReceiptKeyResponse{PublicKey: text}), nil
}

func (s *ReceiptsHandler) signingKey(ctx context.Context) (ed25519.PrivateKey, error) {
	key, err := s.LoadSigningKey(ctx)
	if errors.Is(err, identity.ErrWrongKey) {
		return nil, connect.NewError(connect.CodeFailedPrecondition, err)
	}
	if err != nil {
		return nil, respond.Unavailable(err)
	}
	return key, nil
}

// secondsToDuration converts seconds to a duration. It caps the value at a century to avoid overflow.
func secondsToDuration(seconds uint64) time.Duration {
	const century = 100 * 365 * 24 * time.Hour
	return time.Duration(min(seconds, uint64(century/time.Second))) * time.Second
}
