package handover

import (
	"fmt"
	"strings"

	rbacv1 "k8s.io/api/rbac/v1"

	"github.com/fairlead/fairlead/agent/deploy"
	"github.com/fairlead/fairlead/bridge/internal/base/kube"
	"github.com/fairlead/fairlead/internal/safeyaml"
)

// The values of the chart's rbac.level that a plan can select.
const (
	levelNone   = "none"
	levelView   = "view"
	levelDeploy = "deploy"
)

// ruleSet is the content of a role. No access in it has a namespace.
type ruleSet struct{ namespaced, clusterScoped accessSet }

// forRole returns the access that a Role can grant, or that a ClusterRole can grant if namespaces is empty.
func (r ruleSet) forRole(namespaces []string) accessSet {
	if len(namespaces) > 0 {
		return r.namespaced
	}
	return combine(r.namespaced, r.clusterScoped)
}

// levels holds the rules of the chart's RBAC levels.
type levels struct{ view, deploy ruleSet }

func loadLevels() (l levels, err error) {
	if l.view, err = loadLevel(levelView); err != nil {
		return levels{}, err
	}
	l.deploy, err = loadLevel(levelDeploy)
	return l, err
}

func loadLevel(level string) (ruleSet, error) {
	text, err := deploy.Manifests.ReadFile("kustomize/components/rbac-" + level + "/rbac.yaml")
	if err != nil {
		return ruleSet{}, err
	}
	var role rbacv1.ClusterRole
	if err := safeyaml.UnmarshalObject(text, &role); err != nil { // The role is the first document.
		return ruleSet{}, fmt.Errorf("cannot read the RBAC level %s: %w", level, err)
	}

	rules := ruleSet{namespaced: accessSet{}, clusterScoped: accessSet{}}
	for _, rule := range role.Rules {
		for _, group := range rule.APIGroups {
			for _, resource := range rule.Resources {
				parent, _, _ := strings.Cut(resource, "/")
				if kube.ParseKindName(parent).IsNamespacedBuiltin() {
					rules.namespaced.add(group, resource, "", rule.Verbs...)
				} else {
					rules.clusterScoped.add(group, resource, "", rule.Verbs...)
				}
			}
		}
	}
	return rules, nil
}
