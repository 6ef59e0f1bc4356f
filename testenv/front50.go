package testenv

import (
	"context"
	"fmt"
	"maps"

	"github.com/fairlead/fairlead/testenv/internal/build"
	"github.com/fairlead/fairlead/testenv/internal/process"
	"github.com/fairlead/fairlead/testenv/testdb"
)

const front50Database = "front50"

// startFront50 starts the real Front50, with its own database on the environment's server.
func (u *launcher) startFront50(ctx context.Context) error {
	front50 := u.env.Front50
	u.front50URL.set(front50.URL)
	if _, err := u.mysqlReady.get(ctx); err != nil {
		return err
	}
	if u.options.Orca {
		// On a small machine, a third starting JVM can make Clouddriver exceed its startup timeout.
		if _, err := u.clouddrivers[0].listening.get(ctx); err != nil {
			return err
		}
	}
	db, err := OpenDatabase(u.env.MySQL.DSN)
	if err != nil {
		return err
	}
	defer func() { _ = db.Close() }()
	if _, err := db.ExecContext(ctx, "CREATE DATABASE "+front50Database); err != nil {
		return fmt.Errorf("create the database %s: %w", front50Database, err)
	}
	migration := connectionPool(u.database, front50Database, testdb.AdminUser, front50.distribution.Generation)
	pool := maps.Clone(migration)
	pool["default"] = true
	return u.startService(ctx, front50, map[string]any{
		"sql": map[string]any{
			"enabled": true, "connectionPools": map[string]any{"default": pool}, "migration": migration,
		},
		"services":             map[string]any{"fiat": u.env.Fiat.endpoint(), "echo": disabledEndpoint()},
		"spinnaker.s3.enabled": false,
	})
}

// startFakeFront50 starts the fake that Orca and Gate use in an environment without Fiat and Deck.
func (u *launcher) startFakeFront50(ctx context.Context) error {
	program, err := u.cache.Go(ctx, build.FakeFront50())
	if err != nil {
		return err
	}
	port, err := freePort()
	if err != nil {
		return err
	}
	url := "http://" + loopback(port)
	p, err := u.start(ctx, process.Spec{
		Name: "fake-front50", Dir: u.options.Dir, Log: u.logPath("fake-front50"),
		Args: []string{program, "--listen", loopback(port)}, Health: url + "/health",
	})
	if err != nil {
		return err
	}
	u.front50URL.set(url)
	return awaitHealthy(ctx, p)
}
