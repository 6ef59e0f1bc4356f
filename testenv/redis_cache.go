package testenv

import (
	"context"
	"os"
	"path/filepath"

	"go.yaml.in/yaml/v3"
)

// sqlConfigFile holds the configuration that MoveToSQLCache activates.
const sqlConfigFile = "clouddriver-with-sql.yml"

// cacheRedisName is the name of the Redis server that holds Clouddriver's cache. Orca has its own server.
const cacheRedisName = "redis-cache"

func (u *launcher) startCacheRedis(ctx context.Context) error {
	u.progress.Update(cacheRedisName, "starting")
	dir := u.file(cacheRedisName)
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return err
	}
	spec, err := redisSpec(ctx, u.cache, dir, u.logPath(cacheRedisName), u.cacheRedisPort)
	if err != nil {
		return err
	}
	spec.Name = cacheRedisName
	p, err := u.start(ctx, spec)
	if err != nil {
		return err
	}
	if err := awaitHealthy(ctx, p); err != nil {
		return err
	}
	u.progress.Finish(cacheRedisName, "ready on %s", loopback(u.cacheRedisPort))
	u.cacheRedisReady.set(struct{}{})
	return nil
}

// useRedis replaces the SQL settings with the address of Redis, which Clouddriver uses for everything by default.
func (c *clouddriverComponent) useRedis(settings map[string]any) error {
	withSQL, err := yaml.Marshal(settings)
	if err != nil {
		return err
	}
	delete(settings, "sql")
	settings["redis"] = map[string]any{"connection": "redis://" + loopback(c.redisPort)}
	return os.WriteFile(c.file(sqlConfigFile), withSQL, 0o600)
}

// MoveToSQLCache restarts the first Clouddriver of an environment that uses RedisCache, with its SQL cache in the
// bridges' database. Options.Configure no longer applies. The bridges are not changed.
func (e *Env) MoveToSQLCache(ctx context.Context) error {
	dir := filepath.Join(e.dir, processName("clouddriver", 0))
	if err := os.Rename(filepath.Join(dir, sqlConfigFile),
		filepath.Join(dir, "config", "clouddriver.yml")); err != nil {
		return err
	}
	return e.Restart(ctx, "clouddriver", 0, true)
}
