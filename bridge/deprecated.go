package bridge

import (
	"context"

	"github.com/fairlead/fairlead/bridge/internal/config"
	"github.com/fairlead/fairlead/bridge/internal/doctor"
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
