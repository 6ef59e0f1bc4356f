package kubectl

import (
	"strings"
	"testing"

	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

func TestRBACFix_DependsOnTheScope(t *testing.T) {
	const denial = `x is forbidden: User "system:serviceaccount:fairlead:a" cannot get resource `
	for scope, want := range map[string]string{
		`"pods" in API group "" in the namespace "shop"`:        "rbac.extraRules, rbac.namespaces or rbac.level",
		`"pods" in API group "" in the namespace "fairlead"`:    "set metadata.namespace",
		`"nodes" in API group "" at the cluster scope`:          "and no rbac.namespaces",
		`"namespaces" in API group "" in the namespace "extra"`: "and no rbac.namespaces",
	} {
		got := RBACFix(&linkv1.Outcome{Failures: []*linkv1.Failure{{Reason: "Forbidden", Message: denial + scope}}})
		if !strings.Contains(got, want) {
			t.Errorf("%s: got %q, want %q", scope, got, want)
		}
	}
}
