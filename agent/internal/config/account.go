package config

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/util/validation"

	"github.com/fairlead/fairlead/agent/internal/secrets"
	"github.com/fairlead/fairlead/internal/accountname"
	"github.com/fairlead/fairlead/internal/labels"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// Account is one Kubernetes account. Most fields are decoded directly from YAML. Fields with the tag "-" have a
// different form in the file (see accountDocument), or do not come from the file.
type Account struct {
	Name string

	// KubeconfigFile, KubeconfigSecret and ServiceAccount are mutually exclusive sources of credentials.
	KubeconfigFile   string             `yaml:"-"`
	KubeconfigSecret *secrets.Reference `yaml:"-"`
	ServiceAccount   bool               `yaml:"serviceAccount"`
	// Kubeconfig and Revision are set only for dynamic accounts, which a bridge assigns to the agent. Kubeconfig is the
	// content of the account's kubeconfig, which must not reference files. Revision is the version of the account's
	// definition on the bridge.
	Kubeconfig []byte `yaml:"-"`
	Revision   uint64 `yaml:"-"`
	// Context is the kubeconfig context. The default is the current context.
	Context string
	// Server is the API server address that the kubeconfig must have. If it is empty, any address is accepted.
	Server string
	// Insecure disables verification of the API server's certificate.
	Insecure bool
	// NoProxy makes requests to this account's API server ignore HTTPS_PROXY.
	NoProxy bool `yaml:"noProxy"`

	// DefaultNamespace is the namespace of operations that specify none. It overrides the namespace of the kubeconfig
	// context or the pod.
	DefaultNamespace string `yaml:"defaultNamespace"`
	// Namespaces and OmitNamespaces are mutually exclusive, as are Kinds and OmitKinds.
	Namespaces     []string
	OmitNamespaces []string `yaml:"omitNamespaces"`
	Kinds          []string
	OmitKinds      []string `yaml:"omitKinds"`
	// OnlyNamespaced disables all cluster-scoped requests. The agent then cannot list namespaces or custom resource
	// definitions, so it uses Namespaces and CustomKinds instead.
	OnlyNamespaced bool `yaml:"onlyNamespacedResources"`
	// OnlySpinnakerManaged limits the cache to objects that Spinnaker deployed.
	OnlySpinnakerManaged bool `yaml:"onlySpinnakerManaged"`
	// CustomKinds are the custom resources listed in customResourceDefinitions.
	CustomKinds []CustomKind `yaml:"-"`

	Metrics                          bool
	Debug                            bool
	Environment                      string
	AccountType                      string   `yaml:"accountType"`
	NamingStrategy                   string   `yaml:"namingStrategy"`
	CacheAllApplicationRelationships bool     `yaml:"cacheAllApplicationRelationships"`
	RequiredGroupMembership          []string `yaml:"requiredGroupMembership"`
	// Permissions maps READ, WRITE, EXECUTE and CREATE to roles.
	Permissions     map[string][]string      `yaml:"-"`
	CustomResources []*linkv1.CustomResource `yaml:"-"`
	CachingPolicies []*linkv1.CachingPolicy  `yaml:"-"`
	// RawResources filters Clouddriver's raw resources endpoint. If it is nil, nothing is filtered.
	RawResources *linkv1.RawResources `yaml:"-"`
	// Labels are matched against the label selectors of account groups.
	Labels map[string]string

	// UnsetSettings names the settings that the file leaves unset. Inherited is the account from which Inherit has
	// taken their values, or nil. A dynamic account has neither.
	UnsetSettings []string        `yaml:"-"`
	Inherited     *linkv1.Account `yaml:"-"`
}

// CustomKind is a custom resource that an account may use.
type CustomKind struct {
	// Kind includes the API group, as in "CronTab.stable.example.com".
	Kind       string
	Namespaced bool
}

// Link converts the account to the protocol message (linkv1.Account) with which the agent announces the account to a
// bridge.
func (a Account) Link() *linkv1.Account {
	declared := &linkv1.Account{
		Name: a.Name, Environment: a.Environment, AccountType: a.AccountType,
		Namespaces: a.Namespaces, OmitNamespaces: a.OmitNamespaces, Kinds: a.Kinds, OmitKinds: a.OmitKinds,
		CustomResources: slices.Clone(a.CustomResources), OnlySpinnakerManaged: a.OnlySpinnakerManaged,
		Metrics: a.Metrics, Debug: a.Debug, NamingStrategy: a.NamingStrategy,
		RequiredGroupMembership: a.RequiredGroupMembership, CachingPolicies: a.CachingPolicies,
		CacheAllApplicationRelationships: a.CacheAllApplicationRelationships, Dynamic: a.Revision,
		RawResources: a.RawResources, Labels: a.Labels, DefaultNamespace: a.DefaultNamespace,
		UnsetSettings: a.UnsetSettings, Inherited: a.Inherited,
	}
	for _, c := range a.CustomKinds {
		if !slices.ContainsFunc(
			declared.CustomResources,
			func(r *linkv1.CustomResource) bool { return strings.EqualFold(r.KubernetesKind, c.Kind) },
		) {
			declared.CustomResources = append(
				declared.CustomResources,
				&linkv1.CustomResource{KubernetesKind: c.Kind, Namespaced: c.Namespaced},
			)
		}
	}
	if len(a.Permissions) > 0 {
		declared.Permissions = map[string]*linkv1.Roles{}
		for authorization, roles := range a.Permissions {
			declared.Permissions[authorization] = &linkv1.Roles{Roles: roles}
		}
	}
	return declared
}

var (
	dnsLabelPattern = regexp.MustCompile(`^[a-z0-9]([-a-z0-9]*[a-z0-9])?$`)
	kindPattern     = regexp.MustCompile(`^[A-Za-z][A-Za-z0-9]*(\.[A-Za-z0-9][-A-Za-z0-9.]*)?$`)
)

func (a *Account) validate() error {
	return errors.Join(
		a.validateCustomResources(),
		a.validateCachingPolicies(),
		a.validateName(),
		a.validateCredentials(),
		validateMutuallyExclusive("namespaces", a.Namespaces, "omitNamespaces", a.OmitNamespaces),
		validateMutuallyExclusive("kinds", a.Kinds, "omitKinds", a.OmitKinds),
		validateEntries("namespaces", a.Namespaces, dnsLabelPattern, "is not a valid namespace name"),
		validateEntries("omitNamespaces", a.OmitNamespaces, dnsLabelPattern, "is not a valid namespace name"),
		validateEntries("kinds", a.Kinds, kindPattern, `is not a valid kind; use a form such as "deployment" or "CronTab.stable.example.com"`),
		validateEntries(
			"omitKinds",
			a.OmitKinds,
			kindPattern,
			`is not a valid kind; use a form such as "deployment" or "CronTab.stable.example.com"`,
		),
		a.validateNamespaced(),
		a.validateDefaultNamespace(),
		labels.Validate(a.Labels),
	)
}

func (a *Account) validateName() error {
	if a.Name == "" {
		return errors.New("name is required; set it to the account name that pipelines use")
	}
	if err := accountname.Validate(a.Name); err != nil {
		return fmt.Errorf("name: %w", err)
	}
	return nil
}

func (a *Account) validateCustomResources() error {
	var errs []error
	for i, r := range a.CustomResources {
		if !kindPattern.MatchString(r.GetKubernetesKind()) {
			errs = append(errs, fmt.Errorf("customResources[%d].kubernetesKind: invalid value %q: must be a kind "+
				`with its API group, such as "CronTab.stable.example.com"`, i, r.GetKubernetesKind()))
		}
	}
	return errors.Join(errs...)
}

func (a *Account) validateCachingPolicies() error {
	var errs []error
	for i, p := range a.CachingPolicies {
		if p.GetKubernetesKind() == "" {
			errs = append(errs, fmt.Errorf("cachingPolicies[%d].kubernetesKind is required", i))
		}
	}
	return errors.Join(errs...)
}

func (a *Account) validateNamespaced() error {
	if a.OnlyNamespaced && len(a.Namespaces) == 0 {
		return errors.New("onlyNamespacedResources requires namespaces, because the agent cannot list namespaces in this mode")
	}
	return nil
}

func (a *Account) validateDefaultNamespace() error {
	if a.DefaultNamespace == "" {
		return nil
	}
	if len(validation.IsDNS1123Label(a.DefaultNamespace)) > 0 {
		return fmt.Errorf("defaultNamespace: %q is not a valid namespace name", a.DefaultNamespace)
	}
	return nil
}

func validateMutuallyExclusive(oneName string, one []string, otherName string, other []string) error {
	if len(one) > 0 && len(other) > 0 {
		return fmt.Errorf(
			"%s [%s] and %s [%s] are mutually exclusive",
			oneName,
			strings.Join(one, " "),
			otherName,
			strings.Join(other, " "),
		)
	}
	return nil
}

// removeDuplicateEntries removes repeated namespaces and kinds, which Clouddriver accepts, so that none is watched
// twice.
func (a *Account) removeDuplicateEntries() {
	for _, list := range []*[]string{&a.Namespaces, &a.OmitNamespaces, &a.Kinds, &a.OmitKinds} {
		seen := map[string]bool{}
		*list = slices.DeleteFunc(*list, func(entry string) bool {
			repeated := seen[entry]
			seen[entry] = true
			return repeated
		})
	}
}

func validateEntries(field string, values []string, pattern *regexp.Regexp, message string) error {
	var errs []error
	for _, v := range values {
		if !pattern.MatchString(v) {
			errs = append(errs, fmt.Errorf("%s: %q %s", field, v, message))
		}
	}
	return errors.Join(errs...)
}
