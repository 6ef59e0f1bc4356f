package migration

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/fairlead/fairlead/bridge/internal/migrate/definitions"
	"github.com/fairlead/fairlead/bridge/internal/migrate/handover"
	"github.com/fairlead/fairlead/bridge/internal/migrate/inspect"
	"github.com/fairlead/fairlead/internal/clusterid"
	"github.com/fairlead/fairlead/internal/english"
	"github.com/fairlead/fairlead/internal/kubeconfig"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// armoryOwner is the Armory Scale Agent as the handover.Owner of one account. Fairlead cannot query Armory's agents, so
// every answer comes from Armory's tables or from an agent configuration file.
type armoryOwner struct {
	account       *linkv1.Account
	deployed      []*linkv1.DeployedResource
	hasSameAccess bool
	records       handover.Records
}

func newArmoryOwner(step Step, cache *definitions.Cache) *armoryOwner {
	o := &armoryOwner{records: handover.Records{HasSameKubeconfig: step.hasSameKubeconfig}}
	if step.intent == intentCompareOnly {
		o.readAgentAccount(step)
	} else {
		o.readDynamicAccount(step)
	}
	o.readCache(cache)

	if !o.hasSameAccess {
		o.warn("Armory does not store its access, so the agent is expected to have all that views and cached " +
			"resources need")
		o.warn("gained access was not checked; compare the agent's RBAC rules with those of Armory's agent")
		o.warn("kinds that Armory does not cache, by default including ConfigMaps and Secrets, were not checked")
	}
	return o
}

func (*armoryOwner) String() string { return "the Armory Scale Agent" }

// Describe implements handover.Owner.
func (o *armoryOwner) Describe(context.Context, string) (*linkv1.Account, []string, error) {
	return o.account, nil, nil
}

// Contents implements handover.Owner.
func (o *armoryOwner) Contents(context.Context, *linkv1.Account) (inspect.Contents, error) {
	return inspect.Contents{Deployed: o.deployed}, nil
}

// Denied implements handover.Owner. A comparison asks only about access that the agent lacks, which the same identity
// also lacks in Armory. Another identity may have had any access.
func (o *armoryOwner) Denied(_ context.Context, _ string, access []*linkv1.Access) ([]*linkv1.Access, error) {
	if o.hasSameAccess {
		return access, nil
	}
	return nil, nil
}

// readAgentAccount reads an account that moves to an agent's configuration. It ignores kube_host, because the
// in-cluster address of the API server is the same in many clusters.
func (o *armoryOwner) readAgentAccount(step Step) {
	settings, unknown := armorySettings(step)
	o.account = settings.Account
	o.records.Warnings = settings.Notes

	known := slices.DeleteFunc(definitions.SettingNames(), func(s string) bool { return slices.Contains(unknown, s) })
	known = append(known, "omitNamespaces") // Armory does not implement this setting, so it omits no namespace.
	o.records.Settings = known
	o.warn("only these settings were compared: " + strings.Join(known, ", "))
	if len(unknown) > 0 {
		o.addUnchecked("cannot read Armory's values of "+strings.Join(unknown, ", "),
			"pass the Armory agent's armory-agent.yml with --agent-config")
	}
}

// armorySettings returns an account's settings from the best source, and the names of the unknown ones.
func armorySettings(step Step) (settings definitions.Settings, unknown []string) {
	if step.agentSettings != "" {
		settings = definitions.ParseSettings(step.Name, []byte(step.agentSettings))
		return settings, settings.Invalid
	}
	if d, err := parseWithoutKubeconfig(step.armoryAccount); err == nil {
		settings = definitions.ParseSettings(step.Name, []byte(d.AgentConfigJSON))
		return settings, settings.Invalid
	}
	// Armory does not document the keys of the properties, so an absent key need not stand for the default.
	settings = definitions.ParseSettings(step.Name, step.armoryAccount.Properties)
	return settings, slices.Concat(settings.Absent, settings.Invalid)
}

// readDynamicAccount reads an account that moves with its definition, so that no setting needs a comparison.
func (o *armoryOwner) readDynamicAccount(step Step) {
	o.account = definitions.ParseSettings(step.Name, []byte(step.definition.AgentConfigJSON)).Account
	target := definitions.SelectContext(step.definition.Kubeconfig, "")
	if target == nil {
		return
	}
	usesAgentIdentity := target.User.Exec != nil || target.User.Provider != nil
	o.hasSameAccess = step.hasSameKubeconfig && !usesAgentIdentity
	o.account.Cluster = armoryEndpoint(step, target.Cluster)
}

// armoryEndpoint identifies the API server that Armory uses. It ignores cert_fingerprint, whose format is undocumented.
func armoryEndpoint(step Step, target kubeconfig.Cluster) []string {
	server := step.armoryAccount.APIServerHost
	if stored := definitions.StoredContext(step.armoryAccount.Definition); stored != nil {
		if len(stored.Cluster.CAData) > 0 && len(target.CAData) > 0 {
			return clusterid.FromEndpoint(stored.Cluster.Server, stored.Cluster.CAData)
		}
		server = stored.Cluster.Server
	}
	if server == "" {
		return nil
	}
	if normalizeServer(server) == normalizeServer(target.Server) {
		return clusterid.FromEndpoint(target.Server, target.CAData) // An agent reports a CA instead of the address.
	}
	return clusterid.FromEndpoint(server, nil)
}

func normalizeServer(server string) string {
	server = strings.TrimPrefix(server, "https://")
	server = strings.TrimSuffix(server, "/")
	return strings.TrimSuffix(server, ":443")
}

func (o *armoryOwner) readCache(cache *definitions.Cache) {
	o.deployed = cache.Deployed()
	if cache.ClusterUID != "" {
		o.account.Cluster = append(o.account.Cluster, "uid:"+cache.ClusterUID)
	}

	switch {
	case cache.Rows == 0:
		o.addCacheGap("found no resources of the account in kubesvc_cache, so nothing was dry-run")
	case cache.UnreadableRows > 0:
		o.addCacheGap(fmt.Sprintf("the dry run skipped %s of kubesvc_cache in an unknown format",
			english.Pluralize(cache.UnreadableRows, "row")))
	case len(o.deployed) == 0:
		o.warn("kubesvc_cache has no resource that Spinnaker deployed, so nothing was dry-run")
	}
}

// addCacheGap blocks the account, unless the cluster sees the same credentials as before.
func (o *armoryOwner) addCacheGap(message string) {
	if o.records.HasSameKubeconfig {
		o.warn(message)
		return
	}
	o.addUnchecked(message, "verify the account's cluster and access manually")
}

func (o *armoryOwner) warn(message string) { o.records.Warnings = append(o.records.Warnings, message) }

func (o *armoryOwner) addUnchecked(message, fix string) {
	o.records.Unchecked = append(o.records.Unchecked, handover.Difference{Message: message, Fix: fix})
}
