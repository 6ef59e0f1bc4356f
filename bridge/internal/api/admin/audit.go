package admin

import (
	"context"
	"log/slog"
	"time"

	"connectrpc.com/connect"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/fairlead/fairlead/bridge/internal/api/respond"
	"github.com/fairlead/fairlead/bridge/internal/store"
	"github.com/fairlead/fairlead/internal/truncate"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
)

// Trail keeps what people changed (store.Store).
type AuditStore interface {
	AddAuditEntry(ctx context.Context, a store.AuditEntry) error
	AuditEntries(ctx context.Context, f store.AuditFilter) ([]store.AuditEntry, error)
}

// Audit says who may change what, and keeps the trail of it.
type Audit struct {
	store  AuditStore
	bridge string
	log    *slog.Logger
}

// NewAudit makes an Audit. Its entries say that this bridge made them.
func NewAudit(auditStore AuditStore, bridge string, log *slog.Logger) *Audit {
	return &Audit{store: auditStore, bridge: bridge, log: log}
}

// Admit tells what a request changes, nil if it only reads, and refuses what its caller may not do. Unary calls are
// admitted before their procedure is called; one that streams does it by itself.
func (a *Audit) AuthorizeRequest(ctx context.Context, procedure string, message any) (*Change, error) {
	c := classifyRequest(CallerOf(ctx), procedure, message)
	return c, a.Authorize(ctx, c)
}

// Allow refuses what the caller may not do; what only reads is let through.
func (a *Audit) Authorize(ctx context.Context, c *Change) error {
	caller := CallerOf(ctx)
	if caller.Role == "" {
		return connect.NewError(connect.CodeUnauthenticated, errInvalidToken)
	}
	if c == nil || c.Allowed {
		return nil
	}
	err := caller.PermissionError(c.Requirement)
	a.Record(ctx, c, err)
	return err
}

const (
	auditTimeout    = 5 * time.Second
	maxAuditEntries = 1000
)

// Note writes a change to the log and to the trail. A trail that cannot be written does not undo what was done: the log
// has it.
func (a *Audit) Record(ctx context.Context, c *Change, err error) {
	if c == nil {
		return
	}
	caller, outcome := CallerOf(ctx), "ok"
	if err != nil {
		outcome = err.Error()
	}
	a.log.Info("audit", "actor", caller.Name, "role", string(caller.Role), "remote", caller.remote, "action", c.Action,
		"target", c.Target, "detail", c.Detail, "outcome", outcome)
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), auditTimeout)
	defer cancel()
	writeErr := a.store.AddAuditEntry(ctx, store.AuditEntry{
		Actor:   truncate.Text(caller.Name, 255),
		Role:    string(caller.Role),
		Remote:  truncate.Text(caller.remote, 64),
		Bridge:  truncate.Text(a.bridge, 190),
		Action:  truncate.Text(c.Action, 64),
		Target:  truncate.Text(c.Target, 512),
		Detail:  truncate.Text(c.Detail, 2048),
		Outcome: truncate.Text(outcome, 1024),
	})
	if writeErr != nil {
		a.log.Warn("failed to write to the audit trail; the entry is recorded only in this log", "action", c.Action,
			"error", writeErr)
	}
}

// ListAudit implements the service.
func (a *Audit) ListAudit(ctx context.Context,
	r *connect.Request[adminv1.ListAuditRequest]) (*connect.Response[adminv1.ListAuditResponse], error) {
	limit := int(r.Msg.GetLimit())
	if limit == 0 {
		limit = 100
	}
	const year = 365 * 24 * time.Hour
	list, err := a.store.AuditEntries(ctx, store.AuditFilter{
		BeforeID: r.Msg.GetBefore(),
		Target:   r.Msg.GetTarget(),
		MaxAge:   time.Duration(min(r.Msg.GetSinceSeconds(), uint64(100*year/time.Second))) * time.Second,
		Limit:    min(limit, maxAuditEntries),
	})
	if err != nil {
		return nil, respond.Unavailable(err)
	}
	response := &adminv1.ListAuditResponse{}
	for _, e := range list {
		response.Entries = append(response.Entries, &adminv1.AuditEntry{
			Id:            e.ID,
			At:            timestamppb.New(time.UnixMilli(e.At)),
			Actor:         e.Actor,
			Role:          e.Role,
			RemoteAddress: e.Remote,
			Bridge:        e.Bridge,
			Action:        e.Action,
			Target:        e.Target,
			Detail:        e.Detail,
			Outcome:       e.Outcome,
		})
	}
	return connect.NewResponse(response), nil
}
