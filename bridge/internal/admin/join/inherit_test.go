package join_test

import (
	"strings"
	"testing"

	"github.com/fairlead/fairlead/bridge/internal/admin/join"
	"github.com/fairlead/fairlead/internal/testing/must"
)

func TestEnroll_InheritsRBACUnlessSpecified(t *testing.T) {
	const (
		inherited = `rbac: {level: none, namespaces: [default, shop],
  extraRules: [{apiGroups: [apps], resources: [deployments], verbs: [get]}]}`
		roles       = "Roles in default, shop (level none, and 1 extra rule)"
		clusterRole = "a ClusterRole (level deploy)"
		existing    = `namespaces: ["shop"]`
		ownList     = `namespaces: ["gone", "shop"]`
	)
	for name, c := range map[string]struct {
		bridgeValues, values, level string
		wantRBAC, wantNamespaces    string
	}{
		"no values":         {inherited, "", "", roles, existing},
		"other values":      {inherited, "priorityClassName: high", "", roles, existing},
		"the plan's values": {inherited, inherited, "none", roles, existing},
		"unknown access":    {"", "", "", clusterRole, ownList},
		"the default level": {inherited, "", "deploy", clusterRole, ownList},
		"no extra rules":    {inherited, "rbac: {extraRules: []}", "", clusterRole, ownList},
		"other namespaces": {inherited, "rbac: {namespaces: [web]}", "", "Roles in web (level deploy)",
			`namespaces: ["web"]`},
	} {
		t.Run(name, func(t *testing.T) {
			bridge := newFakeBridge()
			bridge.settings = `{"namespaces": ["gone", "shop"], "defaultNamespace": "default"}`
			bridge.rbacValues = c.bridgeValues
			a := newAgent()
			if c.level != "" {
				a.RBACLevel = c.level
				a.IsRBACLevelExplicit = true
			}
			if c.values != "" {
				var err error
				a.Values, err = join.ParseValues("values.yaml", []byte(c.values))
				must.NoError(t, err)
			}

			in := bridge.enroll(t, a)
			if in.DescribeRBAC() != c.wantRBAC || !strings.Contains(in.Manifest, c.wantNamespaces) {
				t.Errorf("got %s, want %s and %s in:\n%s", in.DescribeRBAC(), c.wantRBAC, c.wantNamespaces, in.Manifest)
			}
			if got := strings.Contains(in.Manifest, "kind: ClusterRoleBinding"); got != (c.wantRBAC == clusterRole) {
				t.Errorf("the manifest has a ClusterRoleBinding: %t", got)
			}
			if got := strings.Contains(in.Manifest, "cronjobs"); got == (c.wantRBAC == roles) {
				t.Errorf("the manifest has the rules of a level: %t", got)
			}
		})
	}
}
