package doctor

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/fairlead/fairlead/internal/textfile"
	"github.com/fairlead/fairlead/internal/yamltree"
)

// Profile is a file of Clouddriver's configuration, or several of one Clouddriver merged: later ones win.
type Profile struct {
	// Name of the file.
	Name string
	// values by path, folded as Spring does: "sql.cache.enabled".
	values map[string]string
}

const (
	// maximumDeep and maximumValues bound what aliases that hold themselves can make of a profile.
	maximumDeep   = 20
	maximumValues = 100_000
)

// ReadProfile reads a profile. Values of lists have their index as a name: "a.b[0]".
func ReadProfile(name string, content []byte) (Profile, error) {
	p := Profile{Name: name, values: map[string]string{}}
	documents, err := textfile.Documents(name, content)
	for _, d := range documents { // Spring lays later ones over earlier ones
		p.add("", d, 0)
	}
	return p, err
}

func (p *Profile) add(path string, n *yaml.Node, depth int) {
	if depth > maximumDeep || len(p.values) > maximumValues {
		return
	}
	switch n.Kind {
	case yaml.MappingNode:
		keys, _ := yamltree.Keys(n, fold)
		for _, k := range keys {
			p.add(strings.TrimPrefix(path+"."+k.Name.Value, "."), k.Value, depth+1)
		}
	case yaml.SequenceNode:
		for i, item := range n.Content {
			p.add(fmt.Sprintf("%s[%d]", path, i), yamltree.Value(item), depth+1)
		}
	default:
		p.values[fold(path)] = n.Value
	}
}

// fold makes spellings equal, as Spring does: table-namespace, tableNamespace.
func fold(path string) string {
	return strings.ToLower(strings.NewReplacer("-", "", "_", "").Replace(path))
}

// profile is all profiles together.
func (v *visit) profile() Profile {
	merged := Profile{values: map[string]string{}}
	var names []string
	for _, p := range v.Profiles {
		names = append(names, p.Name)
		for path, value := range p.values {
			merged.values[path] = value
		}
	}
	merged.Name = list(names)
	return merged
}

func (p Profile) get(path string) string { return p.values[fold(path)] }

// items are the values of a list.
func (p Profile) items(path string) (all []string) {
	for i := 0; ; i++ {
		value, is := p.values[fmt.Sprintf("%s[%d]", fold(path), i)]
		if !is {
			break
		}
		all = append(all, value)
	}
	if single := p.get(path); single != "" {
		all = append(all, strings.Split(single, ",")...)
	}
	return all
}

func on(value string) bool { return strings.EqualFold(value, "true") }

func spinnakerChecks() []check {
	needs := func(v *visit) string {
		if len(v.Profiles) == 0 {
			return "no profile of Clouddriver was given: --profile clouddriver-local.yml"
		}
		return ""
	}
	return []check{
		{"clouddriver-cache", "Clouddriver caches in SQL", needs, sqlCache},
		{"clouddriver-old-plugin", "the Armory Scale Agent's plugin is off", needs, oldPlugin},
		{"clouddriver-plugin", "the plugin is on", needs, ownPlugin},
		{
			"clouddriver-account-storage",
			"accounts that are looked for are stored where bridges look",
			needs,
			accountStorage,
		},
		{"clouddriver-name-lengths", "Clouddriver shortens names as bridges do", needs, nameLengths},
		{"clouddriver-retries", "Clouddriver repeats nothing that may have had an effect", needs, retries},
		{"clouddriver-fiat", "Fiat hears of accounts at once", func(v *visit) string {
			if v.Config == nil {
				return "the bridge's configuration is not known"
			}
			return cmp.Or(needs(v), needsFiat(v))
		}, untoldFiat},
		{"clouddriver-table-namespace", "bridge and Clouddriver have the same table namespace", func(v *visit) string {
			if v.Config == nil {
				return "the bridge's configuration is not known"
			}
			return needs(v)
		}, func(_ context.Context, v *visit) []Finding {
			p := v.profile()
			if given := p.get("sql.tableNamespace"); given != v.Config.Cache.TableNamespace {
				return fault(
					fmt.Sprintf(
						"sql.table-namespace of %s is %q, and cache.tableNamespace of the bridge is %q",
						p.Name,
						given,
						v.Config.Cache.TableNamespace,
					),
					"make them the same",
				)
			}
			return nil
		}},
	}
}

// needsFiat tells why nothing can be said about a bridge without fiat.url.
func needsFiat(v *visit) string {
	switch enabled := v.profile().get("services.fiat.enabled"); {
	case v.Config.Fiat.URL != "" || on(enabled):
		return ""
	case strings.EqualFold(enabled, "false"):
		return "Clouddriver does not use Fiat"
	default:
		return "the bridge has no fiat.url, and the profiles do not say whether Clouddriver uses Fiat " +
			"(services.fiat.enabled): add --profile spinnaker.yml"
	}
}

// untoldFiat compares with FiatClientConfigurationProperties (services.fiat).
func untoldFiat(_ context.Context, v *visit) []Finding {
	p := v.profile()
	if v.Config.Fiat.URL != "" {
		return nil
	}
	return warning(
		fmt.Sprintf("Clouddriver asks Fiat what people may do (%s: services.fiat.enabled), and the bridge does not tell "+
			"Fiat of accounts: everybody is denied a new one for up to ten minutes", p.Name),
		"set fiat.url of the bridge (FAIRLEAD_FIAT_URL) to "+
			cmp.Or(p.get("services.fiat.baseUrl"), "http://spin-fiat:7003"),
	)
}

func sqlCache(_ context.Context, v *visit) (found []Finding) {
	p := v.profile()
	if !on(p.get("sql.enabled")) || !on(p.get("sql.cache.enabled")) {
		found = append(
			found,
			fault(
				fmt.Sprintf(
					"Clouddriver does not cache in SQL (%s: sql.enabled is %q, sql.cache.enabled is %q): it keeps its cache in Redis or in memory, which bridges do not write",
					p.Name,
					p.get("sql.enabled"),
					p.get("sql.cache.enabled"),
				),
				"set sql.enabled and sql.cache.enabled to true, and redis.cache.enabled to false; bridges need SQL",
			)...)
	}
	// Both are true unless something else is said.
	if on(p.get("sql.cache.enabled")) && p.get("redis.enabled") != "false" && p.get("redis.cache.enabled") != "false" {
		found = append(
			found,
			fault(
				fmt.Sprintf(
					"the Redis cache is in use beside SQL (%s: neither redis.enabled nor redis.cache.enabled is false)",
					p.Name,
				),
				"set redis.cache.enabled: false",
			)...)
	}
	return found
}

func oldPlugin(_ context.Context, v *visit) (found []Finding) {
	p := v.profile()
	for _, path := range []string{"spinnaker.extensibility.plugins.Armory.Kubesvc.enabled", "armory.kubesvc.enabled"} {
		if on(p.get(path)) {
			found = append(
				found,
				fault(
					fmt.Sprintf("the Armory Scale Agent's plugin is on beside this one (%s: %s)", p.Name, path),
					onceMoved+"set it to false: both would cache the same accounts (\"fairlead config check\" says what becomes of its settings)",
				)...)
		}
	}
	return found
}

func ownPlugin(_ context.Context, v *visit) []Finding {
	p := v.profile()
	if on(p.get("spinnaker.extensibility.plugins.Fairlead.Bridge.enabled")) {
		return nil
	}
	return fault(
		fmt.Sprintf(
			"Clouddriver does not load the plugin (%s: spinnaker.extensibility.plugins.Fairlead.Bridge.enabled is not true)",
			p.Name,
		),
		"add the snippet of halyard/ or operator/, and the jar in plugins-root-path (docs/install.md)",
	)
}

// accountStorage compares what bridges look for with what Clouddriver stores.
func accountStorage(_ context.Context, v *visit) []Finding {
	p := v.profile()
	asked := ""
	for _, root := range []string{"kubesvc.", "armory.kubesvc."} {
		// The Armory Scale Agent's plugin looked for accounts once it had patterns; releases before needed "scan" too.
		path := root + "dynamicAccounts.scan"
		if value := p.get(path); value != "" && value != "false" && value != "NONE" {
			asked = fmt.Sprintf("%s is %s in %s", path, value, p.Name)
		}
		if path = root + "dynamicAccounts.namePatterns"; len(p.items(path)) > 0 {
			asked = fmt.Sprintf("%s has patterns in %s", path, p.Name)
		}
	}
	if v.Config != nil && len(v.Config.Accounts.Dynamic.Scan.Stored) > 0 && !v.Config.Accounts.Dynamic.Disabled {
		asked = "accounts.dynamic.scan.stored of the bridge has patterns"
	}
	if asked == "" {
		return nil
	}
	var unsaid []string
	for _, path := range []string{"account.storage.enabled", "account.storage.kubernetes.enabled"} {
		switch value := p.get(path); {
		case on(value):
		case value == "":
			unsaid = append(unsaid, path)
		default:
			return fault(
				fmt.Sprintf(
					"%s, and Clouddriver does not store accounts (%s is %q in %s): there is nothing to look through",
					asked,
					path,
					value,
					p.Name,
				),
				storageFix,
			)
		}
	}
	if len(unsaid) == 0 {
		return nil
	}
	// KubernetesAccountDefinitionSourceConfiguration: both conditions hold by default (matchIfMissing) from 2026.3
	// on, and did not to 2026.2.
	return warning(
		fmt.Sprintf(
			"%s, and %s does not say %s: releases of Clouddriver before 2026.3 store no accounts then, so that there is nothing to look through",
			asked,
			p.Name,
			list(unsaid),
		),
		storageFix,
	)
}

const storageFix = "set account.storage.enabled and account.storage.kubernetes.enabled to true, or leave accounts.dynamic.scan.stored empty"

// nameLengths compares with what proto/cats has: SqlConstraints of MySQL (1.28 to 2026.3).
func nameLengths(_ context.Context, v *visit) (found []Finding) {
	p := v.profile()
	for _, limit := range []struct{ path, stock string }{
		{"sql.constraints.maxTableNameLength", "64"}, {"sql.constraints.maxIdLength", "352"},
		{"sql.constraints.maxAgentLength", "127"},
	} {
		if value := p.get(limit.path); value != "" && value != limit.stock {
			found = append(
				found,
				fault(
					fmt.Sprintf(
						"Clouddriver shortens long names at other lengths than bridges, and does not find such rows (%s: %s is %s)",
						p.Name,
						limit.path,
						value,
					),
					"take it out: MySQL's own is "+limit.stock,
				)...)
		}
	}
	return found
}

// uncertain are pieces of texts that come with a change of which nobody knows whether it had an effect: of bridges,
// and of networks.
var uncertain = []string{
	"no result from account",
	"it may have changed the cluster",
	"what became of the operation is not known",
	"look at the object before you try again",
	"i/o timeout",
	"connection reset by peer",
	"context deadline exceeded",
	"unexpected EOF",
	"broken pipe",
	"connection lost",
	"etcdserver: request timed out",
	"the server was unable to return a response in the time allotted",
}

func retries(_ context.Context, v *visit) (found []Finding) {
	p := v.profile()
	if !on(p.get("kubernetes.jobExecutor.retries.enabled")) {
		return nil
	}
	for _, message := range p.items("kubernetes.jobExecutor.retries.retryableErrorMessages") {
		given := strings.TrimSpace(message)
		meant := func(text string) bool {
			return strings.Contains(strings.ToLower(text), strings.ToLower(given)) ||
				strings.Contains(strings.ToLower(given), strings.ToLower(text))
		}
		if given == "" || slices.ContainsFunc(uncertain, meant) {
			found = append(
				found,
				fault(
					fmt.Sprintf(
						"Clouddriver repeats commands whose error holds %q (%s: kubernetes.jobExecutor.retries.retryableErrorMessages): a change that had its effect is made twice",
						given,
						p.Name,
					),
					"take it out of the list: what provably did not begin is repeated without it (docs/at-most-once.md)",
				)...)
		}
	}
	return found
}
