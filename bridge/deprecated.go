package bridge

import (
	"context"

	"github.com/fairlead/fairlead/bridge/internal/admin/doctor"
	"github.com/fairlead/fairlead/bridge/internal/core/config"
)

// Examine calls DiagnoseOffline.
//
// Deprecated: Use [DiagnoseOffline].
func Examine(ctx context.Context, cfg *config.Config, profiles []doctor.Profile) []doctor.Finding {
	return DiagnoseOffline(ctx, cfg, profiles)
}

// Outliving calls SidecarContext.
//
// Deprecated: Use [Bridge.SidecarContext].
func (b *Bridge) Outliving(ctx context.Context) context.Context {
	return b.SidecarContext(ctx)
}
