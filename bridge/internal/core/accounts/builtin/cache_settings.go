package builtin

import (
	"context"
	"encoding/json"
)

// CacheSettings holds Clouddriver's settings kubernetes.cache, which apply to all of its built-in accounts.
type CacheSettings struct {
	All                bool     `json:"cacheAll,omitempty"`
	Kinds              []string `json:"cacheKinds,omitempty"`
	OmitKinds          []string `json:"cacheOmitKinds,omitempty"`
	ChecksApplications bool     `json:"checkApplicationInFront50,omitempty"`
}

// SelectsKinds reports whether the settings replace Clouddriver's default kinds.
func (c CacheSettings) SelectsKinds() bool { return c.All || len(c.Kinds)+len(c.OmitKinds) > 0 }

// DecodeCacheSettings returns the cache settings in the reported properties of an account, or nil.
func DecodeCacheSettings(properties map[string]any) (*CacheSettings, error) {
	text, err := json.Marshal(properties["cache"])
	if err != nil {
		return nil, err
	}
	var settings *CacheSettings
	if err := json.Unmarshal(text, &settings); err != nil {
		return nil, err
	}
	return settings, nil
}

// CacheSettings returns the cache settings of a built-in account, or nil if no replica has reported them. Settings that
// differ from the defaults take precedence, because only the replicas that cache need to have them.
func (x *Index) CacheSettings(ctx context.Context, name string) (*CacheSettings, error) {
	replicas, err := x.replicas.read(ctx, 0)
	if err != nil {
		return nil, err
	}
	var settings *CacheSettings
	for _, r := range lastRunning(replicas) {
		account := r.findKubernetesAccount(name)
		if account == nil || account.Cache == nil {
			continue
		}
		settings = account.Cache
		if settings.SelectsKinds() || settings.ChecksApplications {
			break
		}
	}
	return settings, nil
}
