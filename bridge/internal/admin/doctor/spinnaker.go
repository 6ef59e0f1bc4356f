package doctor

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/fairlead/fairlead/bridge/internal/base/profile"
	"github.com/fairlead/fairlead/internal/reasoncode"
	"github.com/fairlead/fairlead/internal/yamltree"
)

// Profile is a Clouddriver configuration file, or several files merged so that later files take precedence.
type Profile struct {
	// Name is the file name.
	Name string
	// values maps normalized paths, such as "sql.cache.enabled", to their values.
	values map[string]string
}

const (
	// maxProfileDepth and maxProfileValues limit the expansion of recursive YAML aliases.
	maxProfileDepth  = 20
	maxProfileValues = 100_000
)

// ReadProfile parses a file in any format that package profile accepts. The path of a list item includes its index, as
// in "a.b[0]".
func ReadProfile(name string, content []byte) (Profile, error) {
	p := Profile{Name: name, values: map[string]string{}}
	found, err := profile.Parse(name, content)
	if err != nil {
		return p, err
	}
	for _, embedded := range found {
		if profile.IsForSecondaryService(embedded.Name) {
			continue
		}
		for _, d := range embedded.Documents { // As in Spring, later documents override earlier ones.
			document := Profile{values: map[string]string{}}
			document.addValues("", d, 0)
			activation := append(document.getList("spring.config.activate.on-profile"),
				document.getList("spring.profiles")...)
			if !profile.IsSecondaryActivation(strings.Join(activation, ",")) {
				p.addValues("", d, 0)
			}
		}
	}
	return p, profile.CheckSingleService(name, found)
}

// IsEmpty reports whether the profile has no settings.
func (p Profile) IsEmpty() bool { return len(p.values) == 0 }

func (p *Profile) addValues(path string, n *yaml.Node, depth int) {
	if depth > maxProfileDepth || len(p.values) > maxProfileValues {
		return
	}
	switch n.Kind {
	case yaml.MappingNode:
		keys, _ := yamltree.MappingEntries(n, normalizeKey)
		for _, k := range keys {
			p.addValues(strings.TrimPrefix(path+"."+k.Key.Value, "."), k.Value, depth+1)
		}
	case yaml.SequenceNode:
		for i, item := range n.Content {
			p.addValues(fmt.Sprintf("%s[%d]", path, i), yamltree.ResolveAlias(item), depth+1)
		}
	default:
		p.values[normalizeKey(path)] = n.Value
		if yamltree.IsNull(n) {
			p.values[normalizeKey(path)] = ""
		}
	}
}

// normalizeKey applies Spring's relaxed binding, under which table-namespace equals tableNamespace.
func normalizeKey(path string) string {
	return strings.ToLower(strings.NewReplacer("-", "", "_", "").Replace(path))
}

// mergedProfile returns all profiles merged into one.
func (env *checkInput) mergedProfile() Profile {
	merged := Profile{values: map[string]string{}}
	var names []string
	for _, p := range env.Profiles {
		names = append(names, p.Name)
		maps.Copy(merged.values, p.values)
	}
	merged.Name = joinNames(names)
	return merged
}

func (p Profile) get(path string) string { return p.values[normalizeKey(path)] }

// getList returns the values of a list, which may be a YAML sequence or a comma-separated string.
func (p Profile) getList(path string) (all []string) {
	for i := 0; ; i++ {
		value, ok := p.values[fmt.Sprintf("%s[%d]", normalizeKey(path), i)]
		if !ok {
			break
		}
		all = append(all, value)
	}
	if single := p.get(path); single != "" {
		all = append(all, strings.Split(single, ",")...)
	}
	return all
}

func spinnakerChecks() []check {
	profileSkipReason := func(env *checkInput) string {
		if len(env.Profiles) == 0 {
			return "requires a Clouddriver profile (pass --profile clouddriver-local.yml)"
		}
		return ""
	}
	return []check{
		{"clouddriver-cache", "Clouddriver uses the SQL cache", inSQLMode(profileSkipReason), checkClouddriverCache},
		{"clouddriver-old-plugin", "the Armory Scale Agent plugin is disabled", profileSkipReason, checkArmoryPlugin},
		{"clouddriver-plugin", "the Fairlead plugin is enabled", profileSkipReason, checkFairleadPlugin},
		{
			"clouddriver-account-storage",
			"Clouddriver's account storage is enabled if account scanning needs it",
			profileSkipReason,
			checkAccountStorage,
		},
		{"clouddriver-name-lengths", "Clouddriver and the bridge use the same name length limits",
			inSQLMode(profileSkipReason), checkNameLengths},
		{"clouddriver-retries", "Clouddriver does not retry operations whose outcome is unknown", profileSkipReason, checkRetries},
		{"clouddriver-fiat", "the bridge can notify Fiat of new accounts", fiatSkipReason, checkFiat},
		{"clouddriver-table-namespace", "the bridge and Clouddriver use the same table namespace",
			inSQLMode(func(env *checkInput) string {
				if env.Config == nil {
					return "requires --config and --profile"
				}
				return profileSkipReason(env)
			}), func(_ context.Context, env *checkInput) []Finding {
				p := env.mergedProfile()
				if value := p.get("sql.tableNamespace"); value != env.Config.Cache.TableNamespace {
					return errorFinding(reasoncode.InvalidConfiguration,
						fmt.Sprintf(
							"sql.table-namespace in %s is %q, but the bridge's cache.tableNamespace is %q",
							p.Name,
							value,
							env.Config.Cache.TableNamespace,
						),
						"set both to the same value",
					)
				}
				return nil
			}},
	}
}

func checkArmoryPlugin(_ context.Context, env *checkInput) (findings []Finding) {
	p := env.mergedProfile()
	for _, path := range []string{"spinnaker.extensibility.plugins.Armory.Kubesvc.enabled", "armory.kubesvc.enabled"} {
		if profile.IsTrue(p.get(path)) {
			findings = append(
				findings,
				errorFinding(reasoncode.ServedByArmory,
					fmt.Sprintf("the Armory Scale Agent plugin is still enabled (%s: %s)", p.Name, path),
					afterMigrationAdvice+"set this setting to false so that accounts are not cached twice, and run \"fairlead config check\" to review the Armory plugin's other settings",
				)...)
		}
	}
	return findings
}

func checkFairleadPlugin(_ context.Context, env *checkInput) []Finding {
	p := env.mergedProfile()
	if profile.IsTrue(p.get("spinnaker.extensibility.plugins.Fairlead.Bridge.enabled")) {
		return nil
	}
	return errorFinding(reasoncode.InvalidConfiguration,
		fmt.Sprintf(
			"Clouddriver does not load the plugin (%s: spinnaker.extensibility.plugins.Fairlead.Bridge.enabled is not true)",
			p.Name,
		),
		"run \"fairlead install\" and apply the files that it writes, or with Halyard, add the snippet to Clouddriver's "+
			"profile (see docs/guides/install.md)",
	)
}

// checkAccountStorage checks that Clouddriver's account storage is enabled if account scanning is configured.
func checkAccountStorage(_ context.Context, env *checkInput) []Finding {
	p := env.mergedProfile()
	scanSetting := ""
	for _, root := range []string{"kubesvc.", "armory.kubesvc."} {
		// The Armory Scale Agent plugin scans for accounts if namePatterns is set. Older releases also require "scan".
		path := root + "dynamicAccounts.scan"
		if value := p.get(path); value != "" && !profile.IsFalse(value) && value != "NONE" {
			scanSetting = fmt.Sprintf("%s is %s in %s", path, value, p.Name)
		}
		if path = root + "dynamicAccounts.namePatterns"; len(p.getList(path)) > 0 {
			scanSetting = fmt.Sprintf("%s is set in %s", path, p.Name)
		}
	}
	if env.Config != nil && len(env.Config.Accounts.Dynamic.Scan.Stored) > 0 && !env.Config.Accounts.Dynamic.Disabled {
		scanSetting = "the bridge sets accounts.dynamic.scan.stored"
		// A skipped comparison must not hide the result of the rest of this check.
		if findings := checkStoredAccountAccess(env); findings != nil && findings[0].Level != Skipped {
			return findings
		}
	}
	if scanSetting == "" {
		return nil
	}
	var unset []string
	for _, path := range []string{"account.storage.enabled", "account.storage.kubernetes.enabled"} {
		switch value := p.get(path); {
		case profile.IsTrue(value):
		case value == "":
			unset = append(unset, path)
		default:
			return errorFinding(reasoncode.InvalidConfiguration,
				fmt.Sprintf(
					"%s, but Clouddriver's account storage is disabled (%s is %q in %s), so there are no accounts to scan",
					scanSetting,
					path,
					value,
					p.Name,
				),
				accountStorageFix,
			)
		}
	}
	if len(unset) == 0 {
		return nil
	}
	// Report only a warning, because the default of both settings depends on the Clouddriver version. They default to
	// true in 2026.3 and later, and to false in earlier releases. See matchIfMissing in
	// KubernetesAccountDefinitionSourceConfiguration.
	return warningFinding(reasoncode.InvalidConfiguration,
		fmt.Sprintf(
			"%s, but %s does not set %s (disabled by default before 2026.3), so there are no accounts to scan",
			scanSetting,
			p.Name,
			joinNames(unset),
		),
		accountStorageFix,
	)
}

const accountStorageFix = "set account.storage.enabled and account.storage.kubernetes.enabled to true, or leave accounts.dynamic.scan.stored empty"

// checkNameLengths checks that Clouddriver uses the name length limits that proto/cats assumes. These are the
// defaults in Clouddriver's SqlConstraints class, from 1.28 to 2026.3.
func checkNameLengths(_ context.Context, env *checkInput) (findings []Finding) {
	p := env.mergedProfile()
	database, table, id, agent := "MySQL", "64", "352", "127"
	if env.usesPostgres() {
		database, table, id, agent = "PostgreSQL", "63", "2147483647", "2147483647"
	}
	for _, limit := range []struct{ path, stock string }{
		{"sql.constraints.maxTableNameLength", table}, {"sql.constraints.maxIdLength", id},
		{"sql.constraints.maxAgentLength", agent},
	} {
		if value := p.get(limit.path); value != "" && value != limit.stock {
			findings = append(
				findings,
				errorFinding(reasoncode.InvalidConfiguration,
					fmt.Sprintf(
						"Clouddriver and the bridge truncate long names at different lengths, so Clouddriver cannot find those rows (%s: %s is %s)",
						p.Name,
						limit.path,
						value,
					),
					"remove the setting, because the default for "+database+" is "+limit.stock,
				)...)
		}
	}
	return findings
}

// unknownOutcomeMessages are fragments of bridge and network error messages. After such an error, it is unknown whether
// the change was applied.
var unknownOutcomeMessages = []string{
	"outcome unknown",
	"no result from account",
	"the cluster may have been changed",
	"check the resource before you retry",
	"i/o timeout",
	"connection reset by peer",
	"context deadline exceeded",
	"unexpected EOF",
	"broken pipe",
	"connection lost",
	"etcdserver: request timed out",
	"the server was unable to return a response in the time allotted",
}

func checkRetries(_ context.Context, env *checkInput) (findings []Finding) {
	p := env.mergedProfile()
	if !profile.IsTrue(p.get("kubernetes.jobExecutor.retries.enabled")) {
		return nil
	}
	for _, message := range p.getList("kubernetes.jobExecutor.retries.retryableErrorMessages") {
		value := strings.TrimSpace(message)
		overlaps := func(text string) bool {
			return strings.Contains(strings.ToLower(text), strings.ToLower(value)) ||
				strings.Contains(strings.ToLower(value), strings.ToLower(text))
		}
		if value == "" || slices.ContainsFunc(unknownOutcomeMessages, overlaps) {
			findings = append(
				findings,
				errorFinding(reasoncode.Mismatch,
					fmt.Sprintf(
						"Clouddriver retries commands whose error contains %q (%s: kubernetes.jobExecutor.retries.retryableErrorMessages), so a change could be applied twice",
						value,
						p.Name,
					),
					"remove this entry from the list, because Fairlead already retries operations that are known not to have started (see docs/reference/operations.md#at-most-once)",
				)...)
		}
	}
	return findings
}
