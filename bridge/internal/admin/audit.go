package admin

import (
	"cmp"
	"context"
	"log/slog"
	"strings"
	"time"

	"connectrpc.com/connect"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/fairlead/fairlead/bridge/internal/admin/api/respond"
	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/internal/reasoncode"
	"github.com/fairlead/fairlead/internal/truncate"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
)

// AuditStore persists the audit log.
type AuditStore interface {
	AddAuditEntry(ctx context.Context, a store.AuditEntry) error
	AuditEntries(ctx context.Context, f store.AuditFilter) ([]store.AuditEntry, error)
}

// Auditor authorizes changes and records them in the audit log.
type Auditor struct {
	store      AuditStore
	bridgeName string
	log        *slog.Logger
}

// NewAuditor returns an Auditor whose entries name the given bridge.
func NewAuditor(auditStore AuditStore, bridge string, log *slog.Logger) *Auditor {
	return &Auditor{store: auditStore, bridgeName: bridge, log: log}
}

// AuthorizeRequest returns the change that a request makes, or nil for a read. It returns an error if the caller lacks
// permission. An interceptor calls it for unary procedures. Streaming handlers must call it themselves.
func (a *Auditor) AuthorizeRequest(ctx context.Context, procedure string, message any) (*AccessDecision, error) {
	c := decideAccess(CallerFromContext(ctx), procedure, message)
	if err := a.Authorize(ctx, c); err != nil {
		return c, err
	}
	return c, a.authorizeScope(ctx, procedure, findAccessRule(procedure).scope == teamScope)
}

// Authorize returns an error, and records the denial, if the caller may not make the change. A nil change is a read,
// which every authenticated caller may do.
func (a *Auditor) Authorize(ctx context.Context, c *AccessDecision) error {
	caller := CallerFromContext(ctx)
	if caller.Role == "" {
		return connect.NewError(connect.CodeUnauthenticated, errInvalidToken)
	}
	if c == nil || c.Allowed {
		return nil
	}
	err := caller.PermissionError(c.RequiredPermission)
	a.Record(ctx, c, err)
	return err
}

const (
	auditWriteTimeout = 5 * time.Second
	maxAuditEntries   = 1000
	maxTargetLength   = 512
	// executeAction is the action of a kubectl command, whose detail is its verb and target.
	executeAction = "account.execute"
	// auditSearchTimeout limits the search for the entries that a team role can see.
	auditSearchTimeout = 20 * time.Second
)

// Record writes a change and its outcome to the process log and to the audit log in the database. If the database write
// fails, the change is not undone, and only the process log has the entry.
func (a *Auditor) Record(ctx context.Context, c *AccessDecision, err error) {
	if c == nil {
		return
	}
	caller, outcome, code := CallerFromContext(ctx), "ok", reasoncode.Succeeded
	if err != nil {
		outcome, code = err.Error(), reasoncode.Failed
	}
	if connect.CodeOf(err) == connect.CodePermissionDenied {
		code = reasoncode.PermissionDenied
	}
	a.log.Info("audit", "actor", caller.Actor(), "role", string(caller.Role), "remote", caller.remoteHost, "action",
		c.Action, "target", c.Target, "detail", c.Detail, "outcome", outcome)
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), auditWriteTimeout)
	defer cancel()
	writeErr := a.store.AddAuditEntry(ctx, store.AuditEntry{
		Actor:       truncate.Text(caller.Actor(), 255),
		Role:        string(caller.Role),
		Remote:      truncate.Text(caller.remoteHost, 64),
		Bridge:      truncate.Text(a.bridgeName, 190),
		Action:      truncate.Text(c.Action, 64),
		Target:      truncate.Text(c.Target, maxTargetLength),
		Detail:      truncate.Text(c.Detail, 2048),
		Outcome:     truncate.Message(outcome, 1024),
		OutcomeCode: code,
		DryRun:      c.dryRun,
		NoWait:      c.noWait,
		RolloutID:   truncate.Text(c.rolloutID, 64),
	})
	if writeErr != nil {
		a.log.Warn("failed to write to the audit trail; the entry is recorded only in this log", "action", c.Action,
			"error", writeErr)
	}
}

// ListAudit returns the audit log entries that match the request.
func (a *Auditor) ListAudit(ctx context.Context,
	r *connect.Request[adminv1.ListAuditRequest]) (*connect.Response[adminv1.ListAuditResponse], error) {
	limit := cmp.Or(int(r.Msg.GetLimit()), 100)
	const year = 365 * 24 * time.Hour
	list, err := a.listVisibleEntries(ctx, store.AuditFilter{
		BeforeID: r.Msg.GetBefore(),
		Target:   r.Msg.GetTarget(),
		MaxAge:   time.Duration(min(r.Msg.GetSinceSeconds(), uint64(100*year/time.Second))) * time.Second,
		Limit:    min(limit, maxAuditEntries),
		Search: store.AuditSearch{Actor: r.Msg.GetActor(), ActionPrefix: r.Msg.GetActionPrefix(),
			FailedOnly: r.Msg.GetFailed()},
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
			OutcomeCode:   string(e.OutcomeCode),
			DryRun:        e.DryRun,
			NoWait:        e.NoWait,
			RolloutId:     e.RolloutID,
		})
	}
	return connect.NewResponse(response), nil
}

// listVisibleEntries returns the entries that match filter and that the caller can see.
func (a *Auditor) listVisibleEntries(ctx context.Context, filter store.AuditFilter) ([]store.AuditEntry, error) {
	visibility := VisibilityFromContext(ctx)
	if !visibility.IsLimited() {
		return a.store.AuditEntries(ctx, filter)
	}
	ctx, cancel := context.WithTimeout(ctx, auditSearchTimeout)
	defer cancel()
	var list []store.AuditEntry
	limit := filter.Limit
	filter.Limit = maxAuditEntries
	for {
		page, err := a.store.AuditEntries(ctx, filter)
		if err != nil {
			return nil, err
		}
		for _, e := range page {
			if filter.BeforeID = e.ID; visibility.IncludesAll(accountsOfEntry(e)) &&
				(e.Action != executeAction || CanViewTarget(ctx, e.Target, e.Actor, e.Detail)) {
				list = append(list, e)
			}
		}
		if len(list) >= limit || len(page) < filter.Limit {
			return list[:min(len(list), limit)], nil
		}
	}
}

// accountsOfEntry returns the accounts and patterns that an entry concerns, or nil if they are unknown. They are
// unknown for a change of a group, whose entry can name former members, and if the target may be truncated.
func accountsOfEntry(e store.AuditEntry) []string {
	noun, _, _ := strings.Cut(e.Action, ".")
	hasAccounts := noun == "account" || noun == "dynamic" && e.Action != restCallAction ||
		e.Action == "operations.mode" || e.Action == "token.create"
	if !hasAccounts || e.Target == "" || len(e.Target) >= maxTargetLength {
		return nil
	}
	return strings.Split(e.Target, ",")
}
