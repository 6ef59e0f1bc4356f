package console

import (
	"context"
	"net/http"

	"connectrpc.com/connect"

	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
)

// syncPage is the template data for the result of a sync or its preview.
type syncPage struct {
	Name       string
	SyncResult *adminv1.SyncGroupResponse
	// SyncApplied is true after a sync and false after a preview.
	SyncApplied bool
	// OutOfSyncAccountCount is the number of accounts in SyncResult that were out of sync.
	OutOfSyncAccountCount int
}

// handlePreviewSync shows what a sync would change, and handleSync runs the sync.
func (c *Console) handlePreviewSync(req *pageRequest) error { return c.syncGroup(req, true) }
func (c *Console) handleSync(req *pageRequest) error        { return c.syncGroup(req, false) }

func (c *Console) syncGroup(req *pageRequest, dryRun bool) error {
	ctx := req.Context()
	if !dryRun {
		// Detach the sync from the HTTP request, because a sync can outlast the timeout of a browser or proxy. The new
		// context is canceled when the user's token is no longer valid.
		var cancel func()
		ctx, cancel = c.backend.RequestContext(req.WithContext(context.WithoutCancel(ctx)), req.user)
		defer cancel()
	}
	name := req.PathValue("name")
	r, err := c.api.SyncGroup(ctx, connect.NewRequest(&adminv1.SyncGroupRequest{Group: name, DryRun: dryRun}))
	if err != nil {
		return err
	}
	p := syncPage{Name: name, SyncResult: r.Msg, SyncApplied: !dryRun}
	for _, a := range r.Msg.GetAccounts() {
		if len(a.GetLacked()) > 0 {
			p.OutOfSyncAccountCount++
		}
	}
	return c.render(req, http.StatusOK, "group_sync", page{Title: "Drift of " + name, ActiveTab: "groups", Body: p,
		DisableAutoRefresh: true})
}
