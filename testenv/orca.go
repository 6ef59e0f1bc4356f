package testenv

import (
	"context"
	"strings"
)

// startOrca starts Orca, which does not need Clouddriver until a pipeline runs. Polling intervals and timeouts keep
// their defaults, because tests depend on them.
func (u *launcher) startOrca(ctx context.Context) error {
	front50URL, err := u.front50URL.get(ctx)
	if err != nil {
		return err
	}
	return u.startService(ctx, u.env.Orca, map[string]any{
		"redis":       map[string]any{"connection": u.redisURL},
		"front50":     map[string]any{"enabled": true, "baseUrl": front50URL},
		"clouddriver": map[string]any{"baseUrl": u.env.Clouddriver.URL},
		"echo":        disabledEndpoint(),
		"igor":        disabledEndpoint(),
		"bakery":      disabledEndpoint(),
		"services":    map[string]any{"fiat": u.env.Fiat.endpoint()},
	})
}

// expireOrcaMessages makes the queue messages that a stopped Orca did not acknowledge due for redelivery. Otherwise,
// the next Orca would wait for the acknowledgment timeout, which is ten minutes for a running task.
func (e *Env) expireOrcaMessages(ctx context.Context) error {
	redis, err := e.table.Get("redis")
	if err != nil {
		return err
	}
	// The score of a message in the sorted set is its redelivery time.
	const script = `for _, key in ipairs(redis.call('KEYS', '*.unacked')) do ` +
		`redis.call('ZUNIONSTORE', key, 1, key, 'WEIGHTS', 0) end return redis.status_reply('OK')`
	return callRedis(ctx, strings.TrimPrefix(redis.Health, redisProbePrefix), `EVAL "`+script+`" 0`, "+OK")
}
