package handover

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/fairlead/fairlead/bridge/internal/base/kube"
	"github.com/fairlead/fairlead/bridge/internal/core/accounts/builtin"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// caching holds the settings that select what is cached before and after a move.
type caching struct {
	// global is nil if the plugin has not reported Clouddriver's settings.
	global *builtin.CacheSettings
	policy *linkv1.CachePolicy
}

// readCaching returns nil if Clouddriver also polls agent accounts, so that its own settings keep applying.
func (s *Service) readCaching(ctx context.Context, name string) (*caching, error) {
	policy, isPolled := s.opts.Registry.CachePolicy(name)
	if isPolled {
		return nil, nil
	}
	global, err := s.index.CacheSettings(ctx, name)
	return &caching{global: global, policy: policy}, err
}

// compareCaching adds the global cache settings that the account's caching policy does not keep. If Clouddriver has
// the defaults, any policy is the operator's own choice.
func (c *Comparison) compareCaching(settings caching, builtIn, declared *linkv1.Account) {
	global := settings.global
	if global == nil {
		c.warn("Clouddriver's kubernetes.cache settings were not compared; upgrade the plugin")
		return
	}

	fix := fmt.Sprintf("add %s to cache.policies in the bridge configuration, or merge it into the account's policy",
		formatPolicy(*global))
	before := &linkv1.CachePolicy{All: global.All, Kinds: global.Kinds, OmitKinds: global.OmitKinds}
	if global.SelectsKinds() && !cacheSameKinds(builtIn, before, settings.policy) {
		c.add(SubjectCache, "Clouddriver's kubernetes.cache settings select other kinds than the bridge's caching "+
			"policy", fix)
	}
	if global.ChecksApplications && !declared.GetOnlySpinnakerManaged() {
		c.add(SubjectCache, "Clouddriver has kubernetes.cache.checkApplicationInFront50, which agents lack", fix)
		c.warn("onlySpinnakerManaged also hides what other tools deployed for an application, so it needs an approval")
	}
}

// formatPolicy returns the closest entry of cache.policies, as one line of YAML.
func formatPolicy(global builtin.CacheSettings) string {
	fields := []string{`accounts: ["*"]`}
	if global.All {
		fields = append(fields, "all: true")
	} else if len(global.Kinds) > 0 {
		fields = append(fields, "kinds: "+quoteList(global.Kinds...))
	}
	if len(global.OmitKinds) > 0 {
		fields = append(fields, "omitKinds: "+quoteList(global.OmitKinds...))
	}
	if global.ChecksApplications {
		fields = append(fields, "onlySpinnakerManaged: true")
	}
	return "{" + strings.Join(fields, ", ") + "}"
}

// cacheSameKinds reports whether two policies select the same kinds for an account. A kind that the account's kinds or
// omitKinds exclude is not cached with either policy.
func cacheSameKinds(account *linkv1.Account, a, b *linkv1.CachePolicy) bool {
	if listed := normalizeKinds(account.GetKinds()); len(listed) > 0 {
		return slices.Equal(selectedAmong(listed, a), selectedAmong(listed, b))
	}
	if a.GetAll() != b.GetAll() {
		return false
	}

	omitted := normalizeKinds(account.GetOmitKinds())
	if a.GetAll() {
		return slices.Equal(without(normalizeKinds(a.GetOmitKinds()), omitted),
			without(normalizeKinds(b.GetOmitKinds()), omitted))
	}
	return slices.Equal(without(selectedKinds(a), omitted), without(selectedKinds(b), omitted))
}

// selectedAmong returns those of the normalized kinds that a policy selects.
func selectedAmong(kinds []string, policy *linkv1.CachePolicy) []string {
	if policy.GetAll() {
		return without(kinds, normalizeKinds(policy.GetOmitKinds()))
	}
	unselected := without(kinds, selectedKinds(policy))
	return without(kinds, unselected)
}

func selectedKinds(policy *linkv1.CachePolicy) []string {
	kinds := slices.Clone(policy.GetKinds())
	if len(kinds) == 0 {
		for _, k := range viewKinds {
			kinds = append(kinds, k.kind)
		}
	}
	return without(normalizeKinds(kinds), normalizeKinds(policy.GetOmitKinds()))
}

func normalizeKinds(kinds []string) []string {
	var normalized []string
	for _, kind := range kinds {
		normalized = append(normalized, strings.ToLower(kube.NormalizeKind(kind)))
	}
	return union(normalized, nil)
}
