package join

import (
	"encoding/json"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/fairlead/fairlead/internal/english"
	"github.com/fairlead/fairlead/internal/permission"
)

// inheritedSettings are the settings of the account that an agent takes over.
type inheritedSettings struct {
	Permissions map[string][]string `json:"permissions"`
	Namespaces  []string            `json:"namespaces"`

	// all maps the name of each setting to its value. It is nil for a new account.
	all map[string]any
	// rbac grants the account's access. It is the zero value if that access is unknown.
	rbac RBACValues
}

var settingNamePattern = regexp.MustCompile(`^[A-Za-z]+$`)

// parseInheritedSettings parses the fields inherited_settings and rbac_values of adminv1.CreateTokenResponse.
func parseInheritedSettings(text, rbacValues string) (settings inheritedSettings, err error) {
	if text == "" {
		return settings, nil
	}
	if rbacValues != "" {
		values, err := ParseValues("rbac_values", []byte(rbacValues))
		if err != nil {
			return settings, err
		}
		settings.rbac = values.RBAC
	}
	if err := json.Unmarshal([]byte(text), &settings); err != nil {
		return settings, err
	}
	if err := json.Unmarshal([]byte(text), &settings.all); err != nil {
		return settings, err
	}
	// The names are inserted into shell scripts without quotes.
	names := slices.AppendSeq(slices.Collect(maps.Keys(settings.all)), maps.Keys(settings.Permissions))
	for _, name := range names {
		if !settingNamePattern.MatchString(name) {
			return settings, fmt.Errorf("invalid name %q", name)
		}
	}
	return settings, nil
}

// IsTakeover reports whether the agent inherits the settings of an existing account.
func (p *Plan) IsTakeover() bool { return p.inherited.all != nil }

// InheritedSettingNames returns the sorted names of the inherited settings.
func (p *Plan) InheritedSettingNames() []string { return slices.Sorted(maps.Keys(p.inherited.all)) }

// inherit completes the plan with an existing account's settings. The user's roles take precedence.
func (p *Plan) inherit(settings inheritedSettings) {
	p.inherited = settings
	p.inheritRBAC()
	if p.IsTakeover() && len(p.ReadRoles)+len(p.WriteRoles) > 0 {
		p.warn("the roles replace those of account %q; to keep its permissions, omit --read and --write", p.Account)
	}
	if p.IsTakeover() && settings.all["defaultNamespace"] == nil {
		p.warn("the default namespace of account %q is unknown, so manifests without a namespace will go to %q; "+
			"set defaultNamespace in the agent's account", p.Account, p.Namespace)
	}
	namespaces := slices.Sorted(slices.Values(p.namespaces()))
	if p.IsTakeover() && !p.InheritsRBAC && !slices.Equal(namespaces, settings.Namespaces) {
		p.warn("rbac.namespaces changes the namespaces of account %q; to keep them, set it to the same list, or omit it",
			p.Account)
	}
	if len(p.ReadRoles) == 0 {
		p.ReadRoles = settings.Permissions[permission.Read]
	}
	if len(p.WriteRoles) == 0 {
		p.WriteRoles = settings.Permissions[permission.Write]
	}
}

// inheritRBAC grants the agent the account's access, unless the user has specified any RBAC value.
func (p *Plan) inheritRBAC() {
	own := p.Values.RBAC
	hasOwnLevel := p.IsRBACLevelExplicit || p.RBACLevel != DefaultRBAC || own.Level != ""
	hasOwnRules := own.Namespaces != nil || own.ExtraRules != nil
	if hasOwnLevel || hasOwnRules || p.inherited.rbac.Level == "" {
		return
	}

	p.InheritsRBAC = true
	p.Values.RBAC = p.inherited.rbac
	p.RBACLevel = p.inherited.rbac.Level
	if len(p.Values.RBAC.Namespaces) == 0 {
		return
	}
	for _, namespace := range p.inherited.Namespaces {
		if !slices.Contains(p.Values.RBAC.Namespaces, namespace) {
			p.warn("the agent omits namespace %q, which does not exist or which account %q cannot access; "+
				"remove it from the built-in account, or approve the difference in namespaces", namespace, p.Account)
		}
	}
}

// DescribeRBAC returns a phrase for the agent's roles, such as "Roles in shop (level deploy)".
func (p *Plan) DescribeRBAC() string {
	roles := "a ClusterRole"
	if namespaces := p.Values.RBAC.Namespaces; len(namespaces) > 0 {
		roles = "Roles in " + english.List(namespaces, maxListedNamespaces)
	}
	if count := len(p.Values.RBAC.ExtraRules); count > 0 {
		return fmt.Sprintf("%s (level %s, and %s)", roles, p.RBACLevel, english.Pluralize(count, "extra rule"))
	}
	return fmt.Sprintf("%s (level %s)", roles, p.RBACLevel)
}

// namespaces returns the account's namespaces, or nil for all. An account lists only namespaces with a Role, because
// its agent cannot cache any other. A Role that was derived for the default namespace does not extend the list.
func (p *Plan) namespaces() []string {
	roles := p.Values.RBAC.Namespaces
	if len(roles) == 0 {
		return p.inherited.Namespaces
	}
	isDerived := slices.Equal(slices.Sorted(slices.Values(roles)), p.inherited.rbac.Namespaces)
	isUnlisted := func(namespace string) bool { return !slices.Contains(p.inherited.Namespaces, namespace) }
	if listed := slices.DeleteFunc(slices.Clone(roles), isUnlisted); isDerived && len(listed) > 0 {
		return listed
	}
	return roles
}

// permissions returns the roles of each authorization that has any.
func (p *Plan) permissions() map[string][]string {
	roles := map[string][]string{}
	maps.Copy(roles, p.inherited.Permissions)
	roles[permission.Read] = p.ReadRoles
	roles[permission.Write] = p.WriteRoles
	maps.DeleteFunc(roles, func(_ string, list []string) bool { return len(list) == 0 })
	return roles
}

// renderOtherInheritedSettings returns the inherited settings that no flag affects. Each value is one line of JSON.
func (p *Plan) renderOtherInheritedSettings(indent string) string {
	var text strings.Builder
	for _, name := range p.InheritedSettingNames() {
		if name == "permissions" || name == "namespaces" {
			continue
		}
		if name == "omitNamespaces" && len(p.namespaces()) > 0 {
			continue // The two settings are mutually exclusive.
		}
		value, _ := json.Marshal(p.inherited.all[name]) // The value was decoded from JSON.
		fmt.Fprintf(&text, "%s%s: %s\n", indent, name, value)
	}
	return text.String()
}
