package decision

import (
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/fairlead/fairlead/bridge/internal/core/accounts/inherit"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// Policy is the part of the bridge configuration that applies to one account.
type Policy struct {
	// Settings are sent to the agent and control how it serves the account.
	Settings *linkv1.AccountSettings
	// Cache is sent to the agent and controls what it caches.
	Cache *linkv1.CachePolicy
	// CustomResources are added to those that the agent declares. The agent's entry takes precedence for the same kind.
	CustomResources []*linkv1.CustomResource
	// ReplaceAfter binds the account to its agent's key, until the account has been disconnected for this long. Zero
	// leaves only the cluster binding.
	ReplaceAfter time.Duration
	// RemoveAfter overrides accounts.removeAfter, unless it is nil.
	RemoveAfter *time.Duration
}

// Complete returns a declaration with the settings that it inherits, and those that the policy adds. inherited may be
// nil. The result can be declared itself.
func Complete(declared, inherited *linkv1.Account, policy Policy) *linkv1.Account {
	return policy.applyTo(inherit.Apply(declared, inherited))
}

// applyTo returns d merged with the policy, so that Clouddriver and all other readers of the registry see the same
// account. The agent's own settings take precedence.
func (p Policy) applyTo(d *linkv1.Account) *linkv1.Account {
	if len(p.CustomResources) == 0 && !p.Cache.GetOnlySpinnakerManaged() && len(p.Cache.GetCachingPolicies()) == 0 {
		return d
	}
	d = proto.CloneOf(d)
	d.OnlySpinnakerManaged = d.GetOnlySpinnakerManaged() || p.Cache.GetOnlySpinnakerManaged()
	for _, c := range p.CustomResources {
		if !slices.ContainsFunc(d.GetCustomResources(), func(declared *linkv1.CustomResource) bool {
			return strings.EqualFold(declared.GetKubernetesKind(), c.GetKubernetesKind())
		}) {
			d.CustomResources = append(d.CustomResources, c)
		}
	}
	for _, c := range p.Cache.GetCachingPolicies() {
		if !slices.ContainsFunc(d.GetCachingPolicies(), func(declared *linkv1.CachingPolicy) bool {
			return strings.EqualFold(declared.GetKubernetesKind(), c.GetKubernetesKind())
		}) {
			d.CachingPolicies = append(d.CachingPolicies, c)
		}
	}
	return d
}
