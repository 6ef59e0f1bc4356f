package config

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/fairlead/fairlead/agent/internal/secrets"
	"github.com/fairlead/fairlead/internal/yamltree"
	"github.com/fairlead/fairlead/proto/cats"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// accountDocument holds the account keys that cannot be decoded directly into Account, because they need parsing or
// conversion first.
type accountDocument struct {
	KubeconfigFile            string `yaml:"kubeconfigFile"`
	KubeconfigContents        string `yaml:"kubeconfigContents"`
	Permissions               yaml.Node
	CustomResourceDefinitions []struct {
		Kind, Scope string
	} `yaml:"customResourceDefinitions"`
	CustomResources []struct {
		KubernetesKind string `yaml:"kubernetesKind"`
		SpinnakerKind  string `yaml:"spinnakerKind"`
		DeployPriority string `yaml:"deployPriority"`
		Versioned      bool
		Namespaced     *bool
	} `yaml:"customResources"`
	RawResourcesEndpointConfig yaml.Node `yaml:"rawResourcesEndpointConfig"`
	CachingPolicies            []struct {
		KubernetesKind     string `yaml:"kubernetesKind"`
		MaxEntriesPerAgent uint32 `yaml:"maxEntriesPerAgent"`
	} `yaml:"cachingPolicies"`
}

// buildAccounts decodes and validates the accounts, and adds each to Config.Accounts or Config.Refused.
func (b *builder) buildAccounts(nodes []*yaml.Node) {
	type candidate struct {
		account Account
		where   string
		errs    []error
	}
	var all []*candidate
	for _, n := range nodes {
		c := &candidate{where: fmt.Sprintf("%s:%d", b.accountSourceFiles[n], n.Line), errs: b.accountProblems[n]}
		account, err := decodeAccount(n)
		c.account = account
		c.account.UnsetSettings = findUnsetSettings(n)
		if err != nil {
			for _, e := range flattenErrors(err) {
				c.errs = append(c.errs, b.withPosition(n, e))
			}
		}
		if ref := account.KubeconfigSecret; ref != nil && ref.Engine == secrets.EngineVault &&
			b.config.Secrets.Vault == nil {
			c.errs = append(
				c.errs,
				fmt.Errorf(
					"%s: kubeconfigFile: %s refers to Vault, but Vault is not configured; set secrets.vault.enabled, url and authMethod",
					c.where,
					ref,
				),
			)
		}
		all = append(all, c)
	}
	for i, c := range all {
		for j, other := range all {
			if i != j && c.account.Name != "" && strings.EqualFold(c.account.Name, other.account.Name) {
				c.errs = append(
					c.errs,
					fmt.Errorf(
						"%s: name: %q duplicates the account at %s (names are case-insensitive in Clouddriver's cache); "+
							"rename or remove one of the accounts",
						c.where,
						c.account.Name,
						other.where,
					),
				)
			}
		}
		c.account.removeDuplicateEntries()
		if err := c.account.validate(); err != nil {
			for _, e := range flattenErrors(err) {
				c.errs = append(c.errs, b.withPosition(nodes[i], e))
			}
		}
		if len(c.errs) > 0 {
			b.config.Refused = append(b.config.Refused, Refused{Name: c.account.Name, Err: errors.Join(c.errs...)})
			continue
		}
		b.lintAccount(&c.account)
		b.config.Accounts = append(b.config.Accounts, c.account)
	}
}

// lintAccount adds warnings about questionable settings of a valid account.
func (b *builder) lintAccount(a *Account) {
	if a.Permissions != nil && len(a.Permissions) == 0 {
		b.addAccountWarning(a, "permissions", "no roles are listed, so all users can access the account")
	}
	if naming := a.NamingStrategy; naming != "" && !strings.EqualFold(naming, builtinNamingStrategy) {
		b.addAccountWarning(
			a,
			"namingStrategy",
			fmt.Sprintf("%s applies only to deployments; cached resources use %s", naming, builtinNamingStrategy),
		)
	}
	if a.Insecure {
		b.addAccountWarning(a, "insecure", "TLS verification is disabled, so any server at the API server's address can obtain the account's credentials")
	}
	if r := a.RawResources; len(r.GetKindExpressions()) > 0 && len(r.GetOmitKindExpressions()) > 0 {
		// Clouddriver would reject an account that sets both lists (RawResourcesEndpointConfig.validate, 1.28 to
		// 2026.3), so ignore both.
		b.addAccountWarning(
			a,
			"rawResourcesEndpointConfig",
			"kindExpressions and omitKindExpressions are mutually exclusive, so both are ignored; set only one of them",
		)
		a.RawResources = nil
	}
	for _, r := range a.CustomResources {
		if kind := r.GetKubernetesKind(); !strings.Contains(kind, ".") && !cats.ParseType(kind).Native() {
			b.addAccountWarning(
				a,
				"customResources",
				fmt.Sprintf(`%s has no API group, so it applies only if exactly one custom resource in the cluster has this name; `+
					`include the group, as in "CronTab.stable.example.com"`, kind),
			)
		}
	}
}

// addAccountWarning adds a warning for an account. Accounts with the same warning share one Note.
func (b *builder) addAccountWarning(a *Account, key, text string) {
	key = accountsPath + "[]." + key
	for i := range b.config.Notes {
		if n := &b.config.Notes[i]; n.Key == key && n.Text == text {
			if n.Accounts[len(n.Accounts)-1] != a.Name {
				n.Accounts = append(n.Accounts, a.Name)
			}
			return
		}
	}
	b.config.Notes = append(b.config.Notes, Note{Key: key, Text: text, Warning: true, Accounts: []string{a.Name}})
}

// problemKeyPattern matches the key path at the start of an account's error message.
var problemKeyPattern = regexp.MustCompile(`^[A-Za-z]+(?:\[\d+\])?(?:\.[A-Za-z]+)*`)

// withPosition prefixes an account's error with a file and line. The line is that of the key that the error names, or
// that of the account if the key is not in the file.
func (b *builder) withPosition(account *yaml.Node, problem error) error {
	line, n := account.Line, account
	for name := range strings.SplitSeq(problemKeyPattern.FindString(problem.Error()), ".") {
		name, index, indexed := strings.Cut(strings.TrimSuffix(name, "]"), "[")
		key := yamltree.Lookup(n, name)
		if key == nil {
			break
		}
		line, n = key.Key.Line, key.Value
		if i, err := strconv.Atoi(index); indexed && err == nil && n.Kind == yaml.SequenceNode && i < len(n.Content) {
			n = yamltree.ResolveAlias(n.Content[i])
			line = n.Line
		}
	}
	return fmt.Errorf("%s:%d: %w", b.accountSourceFiles[account], line, problem)
}

// builtinNamingStrategy is Clouddriver's only built-in strategy (KubernetesManifestNamer). Others come from plugins.
const builtinNamingStrategy = "kubernetesAnnotations"

func decodeAccount(n *yaml.Node) (Account, error) {
	var a Account
	var d accountDocument
	if err := errors.Join(n.Decode(&a), n.Decode(&d)); err != nil {
		return Account{Name: a.Name}, err
	}
	a.Name = strings.TrimSpace(a.Name)
	errs := []error{a.setKubeconfigSource(d.KubeconfigFile, d.KubeconfigContents)}
	required, err := normalizeRoles(a.RequiredGroupMembership)
	errs = append(errs, err)
	a.RequiredGroupMembership = required
	if !d.Permissions.IsZero() {
		permissions, err := parsePermissions(&d.Permissions)
		errs = append(errs, err)
		a.Permissions = permissions
	}
	for i, c := range d.CustomResourceDefinitions {
		kind, err := parseCustomKind(c.Kind, c.Scope)
		if err != nil {
			errs = append(errs, fmt.Errorf("customResourceDefinitions[%d].%w", i, err))
		}
		a.CustomKinds = append(a.CustomKinds, kind)
	}
	for _, c := range d.CustomResources {
		a.CustomResources = append(a.CustomResources, &linkv1.CustomResource{
			KubernetesKind: c.KubernetesKind, SpinnakerKind: c.SpinnakerKind, DeployPriority: c.DeployPriority,
			Versioned: c.Versioned, Namespaced: c.Namespaced == nil || *c.Namespaced,
		})
	}
	for _, c := range d.CachingPolicies {
		a.CachingPolicies = append(
			a.CachingPolicies,
			&linkv1.CachingPolicy{KubernetesKind: c.KubernetesKind, MaxEntriesPerAgent: c.MaxEntriesPerAgent},
		)
	}
	a.RawResources = parseRawResources(&d.RawResourcesEndpointConfig)
	return a, errors.Join(errs...)
}

// parseRawResources parses Clouddriver's rawResourcesEndpointConfig. It ignores other keys, such as the kindPatterns
// that Clouddriver's API returns, because they are derived from the expressions.
func parseRawResources(n *yaml.Node) *linkv1.RawResources {
	result := &linkv1.RawResources{}
	for name, target := range map[string]*[]string{"kindExpressions": &result.KindExpressions,
		"omitKindExpressions": &result.OmitKindExpressions} {
		key := yamltree.Lookup(n, name)
		if key == nil {
			continue
		}
		for _, item := range append(slices.Clone(key.Value.Content), key.Value) {
			if item = yamltree.ResolveAlias(item); item.Kind == yaml.ScalarNode && item.Value != "" {
				*target = append(*target, item.Value)
			}
		}
	}
	if len(result.KindExpressions)+len(result.OmitKindExpressions) == 0 {
		return nil
	}
	return result
}

func parseCustomKind(kind, scope string) (CustomKind, error) {
	if !kindPattern.MatchString(kind) || !strings.Contains(kind, ".") {
		return CustomKind{}, fmt.Errorf(`kind: invalid value %q: must be a kind with its API group, such as "CronTab.stable.example.com"`, kind)
	}
	scopes := []string{"", "namespaced", "cluster"}
	index := slices.Index(scopes, strings.ToLower(scope))
	if index < 0 {
		return CustomKind{}, fmt.Errorf("scope: invalid value %q: must be Namespaced or Cluster", scope)
	}
	return CustomKind{Kind: kind, Namespaced: index < 2}, nil
}

func flattenErrors(err error) []error {
	joined, ok := err.(interface{ Unwrap() []error })
	if !ok {
		return []error{err}
	}
	var all []error
	for _, e := range joined.Unwrap() {
		all = append(all, flattenErrors(e)...)
	}
	return all
}
