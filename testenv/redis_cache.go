package testenv

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v3"
)

// sqlConfigFile holds the configuration that MoveToSQLCache activates.
const sqlConfigFile = "clouddriver-with-sql.yml"

// cacheRedisName is the name of the Redis server that holds Clouddriver's cache. Other services share a second one.
const cacheRedisName = "redis-cache"

func (u *launcher) startCacheRedis(ctx context.Context) error {
	if err := u.startRedis(ctx, cacheRedisName, u.cacheRedisPort); err != nil {
		return err
	}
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

// EvalInCacheRedis runs a Lua script that returns an integer in Clouddriver's Redis server. The arguments are in ARGV.
func (e *Env) EvalInCacheRedis(ctx context.Context, script string, arguments ...string) (int, error) {
	command := fmt.Sprintf("EVAL %q 0", script)
	for _, argument := range arguments {
		command += " " + strconv.Quote(argument)
	}
	reply, err := queryRedis(ctx, e.CacheRedis, command)
	if err != nil {
		return 0, err
	}
	number, isInteger := strings.CutPrefix(reply, ":")
	if !isInteger {
		return 0, fmt.Errorf("redis at %s replied %q, want an integer", e.CacheRedis, reply)
	}
	return strconv.Atoi(number)
}

// MoveToSQLCache restarts the first Clouddriver of an environment that uses RedisCache, with its SQL cache in the
// bridges' database. configure modifies clouddriver.yml instead of Options.Configure. The bridges are not changed.
func (e *Env) MoveToSQLCache(ctx context.Context, configure func(config map[string]any)) error {
	dir := filepath.Join(e.dir, processName("clouddriver", 0))
	content, err := os.ReadFile(filepath.Join(dir, sqlConfigFile))
	if err != nil {
		return err
	}
	var config map[string]any
	if err := yaml.Unmarshal(content, &config); err != nil {
		return err
	}
	configure(config)
	if content, err = yaml.Marshal(config); err != nil {
		return err
	}
	if err := os.WriteFile(filepath.Join(dir, "config", "clouddriver.yml"), content, 0o600); err != nil {
		return err
	}
	return e.Restart(ctx, "clouddriver", 0, true)
}
