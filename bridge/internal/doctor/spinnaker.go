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
			return "requires a Clouddriver profile; pass --profile clouddriver-local.yml"
		}
		return ""
	}
	return []check{
		{"clouddriver-cache", "Clouddriver uses the SQL cache", needs, sqlCache},
		{"clouddriver-old-plugin", "the Armory Scale Agent plugin is disabled", needs, oldPlugin},
		{"clouddriver-plugin", "the Fairlead plugin is enabled", needs, ownPlugin},
		{
			"clouddriver-account-storage",
			"Clouddriver's account storage is enabled if account scanning needs it",
			needs,
			accountStorage,
		},
		{"clouddriver-name-lengths", "Clouddriver and the bridge use the same name length limits", needs, nameLengths},
		{"clouddriver-retries", "Clouddriver does not retry operations whose outcome is unknown", needs, retries},
		{"clouddriver-fiat", "the bridge notifies Fiat of new accounts", func(v *visit) string {
			if v.Config == nil {
				return "the bridge configuration is not available"
			}
			return cmp.Or(needs(v), needsFiat(v))
		}, untoldFiat},
		{"clouddriver-table-namespace", "the bridge and Clouddriver use the same table namespace", func(v *visit) string {
			if v.Config == nil {
				return "the bridge configuration is not available"
			}
			return needs(v)
		}, func(_ context.Context, v *visit) []Finding {
			p := v.profile()
			if given := p.get("sql.tableNamespace"); given != v.Config.Cache.TableNamespace {
				return fault(
					fmt.Sprintf(
						"sql.table-namespace in %s is %q, but the bridge's cache.tableNamespace is %q",
						p.Name,
						given,
						v.Config.Cache.TableNamespace,
					),
					"set both to the same value",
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
		return "fiat.url is not set on the bridge, and the profiles do not set services.fiat.enabled; " +
			"add --profile spinnaker.yml"
	}
}

// untoldFiat compares with FiatClientConfigurationProperties (services.fiat).
func untoldFiat(_ context.Context, v *visit) []Finding {
	p := v.profile()
	if v.Config.Fiat.URL != "" {
		return nil
	}
	return warning(
		fmt.Sprintf("Clouddriver uses Fiat (%s: services.fiat.enabled), but the bridge does not notify "+
			"Fiat of new accounts, so users are denied access to a new account for up to 10 minutes", p.Name),
		"set the bridge's fiat.url (FAIRLEAD_FIAT_URL) to "+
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
					"Clouddriver does not use the SQL cache (%s: sql.enabled is %q, sql.cache.enabled is %q); bridges cannot write to a Redis or in-memory cache",
					p.Name,
					p.get("sql.enabled"),
					p.get("sql.cache.enabled"),
				),
				"set sql.enabled and sql.cache.enabled to true, and redis.cache.enabled to false",
			)...)
	}
	// Both are true unless something else is said.
	if on(p.get("sql.cache.enabled")) && p.get("redis.enabled") != "false" && p.get("redis.cache.enabled") != "false" {
		found = append(
			found,
			fault(
				fmt.Sprintf(
					"both the Redis cache and the SQL cache are enabled (%s: neither redis.enabled nor redis.cache.enabled is false)",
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
					fmt.Sprintf("the Armory Scale Agent plugin is still enabled (%s: %s)", p.Name, path),
					onceMoved+"set this setting to false so that accounts are not cached twice; run \"fairlead config check\" to review the Armory plugin's other settings",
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
		"run \"fairlead install\" and apply the files that it writes; with Halyard, add the snippet to Clouddriver's "+
			"profile (see docs/install.md)",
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
			asked = fmt.Sprintf("%s is set in %s", path, p.Name)
		}
	}
	if v.Config != nil && len(v.Config.Accounts.Dynamic.Scan.Stored) > 0 && !v.Config.Accounts.Dynamic.Disabled {
		asked = "the bridge sets accounts.dynamic.scan.stored"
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
					"%s, but Clouddriver's account storage is disabled (%s is %q in %s), so there are no accounts to scan",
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
			"%s, but %s does not set %s; before 2026.3, Clouddriver disables account storage by default, so there are no accounts to scan",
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
						"Clouddriver and the bridge truncate long names at different lengths, so Clouddriver cannot find those rows (%s: %s is %s)",
						p.Name,
						limit.path,
						value,
					),
					"remove the setting; the default for MySQL is "+limit.stock,
				)...)
		}
	}
	return found
}

// uncertain are pieces of texts that come with a change of which nobody knows whether it had an effect: of bridges,
// and of networks.
var uncertain = []string{
	"outcome unknown",
	"no result from account",
	"the cluster may have been changed",
	"check the resource before you retry",
	// The wording of release 0.2.0, which may still be in profiles and in errors from older bridges.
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
						"Clouddriver retries commands whose error contains %q (%s: kubernetes.jobExecutor.retries.retryableErrorMessages), so a change could be applied twice",
						given,
						p.Name,
					),
					"remove this entry from the list; Fairlead already retries operations that are known not to have started (see docs/at-most-once.md)",
				)...)
		}
	}
	return found
}
