// Package bridge is the sidecar that connects a Clouddriver to the agents in its clusters.
//
// A Bridge is a core, which does the main job, and three optional parts that attach to it. New shows all of that, and
// each part has its wiring in a file of its own. This package contains only the entry points and the wiring. Features
// belong in the internal packages, which ARCHITECTURE.md describes.
package bridge

import (
	"context"
	"errors"
	"log/slog"

	"github.com/fairlead/fairlead/bridge/internal/admin/doctor"
	"github.com/fairlead/fairlead/bridge/internal/core"
	"github.com/fairlead/fairlead/bridge/internal/core/config"
	"github.com/fairlead/fairlead/bridge/internal/core/identity"
)

// Bridge is one bridge process.
type Bridge struct {
	core       *core.Core
	migrations *migrationPart
}

// New returns a Bridge, after it has validated all settings that can be checked without the database. It reads the key
// and secret files, and creates the missing files that the bridge can generate. It opens no connections and starts no
// goroutines.
func New(cfg *config.Config, version string, log *slog.Logger) (*Bridge, error) {
	c, err := core.New(cfg, version, log)
	if err != nil {
		return nil, err
	}

	groups := attachGroups(c)
	migrations := attachMigrations(c)
	if err := attachAdmin(c, groups, migrations); err != nil {
		return nil, errors.Join(err, c.Close())
	}
	return &Bridge{core: c, migrations: migrations}, nil
}

// Run serves until ctx ends, and then drains: running operations finish, and agents are redirected to other bridges. It
// returns after all components have stopped.
func (b *Bridge) Run(ctx context.Context) (err error) {
	defer func() { err = errors.Join(err, b.core.Close()) }()

	err = b.core.Run(ctx)
	if errors.Is(err, identity.ErrWrongKey) {
		if other, found := doctor.FindOtherInstallation(ctx, b.core.Config, b.core.Store); found {
			return errors.New(other.String())
		}
	}
	return err
}

// SidecarContext returns the context to pass to Run when the bridge shares a pod with Clouddriver. After ctx ends, the
// returned context stays active until Clouddriver has stopped, for at most plugin.shutdownTimeout.
func (b *Bridge) SidecarContext(ctx context.Context) context.Context {
	return b.core.SidecarContext(ctx)
}
