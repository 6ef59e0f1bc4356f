package release

import (
	_ "embed"
	"strconv"
	"strings"

	"sigs.k8s.io/yaml"

	"github.com/fairlead/fairlead/integration/benchmarks/internal/orca"
)

const applicationCount, replicas = 5, 2

//go:embed application.yaml
var applicationTemplate string

type object = map[string]any

// release is one version of all applications in one namespace.
type release struct{ namespace, version string }

// stage returns a Deploy stage. Only a group's stage keeps the placeholders.
func (r release) stage(account string, isGroup bool) (object, error) {
	var manifests []object
	for _, name := range [applicationCount]string{"cart", "catalog", "checkout", "search", "web"} {
		pairs := []string{"APP", name, "NAMESPACE", r.namespace, "RELEASE", r.version}
		if !isGroup {
			pairs = append(pairs, "((fairlead.account))", account,
				"((fairlead.values.replicas))", strconv.Itoa(replicas))
		}
		for document := range strings.SplitSeq(strings.NewReplacer(pairs...).Replace(applicationTemplate), "---\n") {
			var manifest object
			if err := yaml.Unmarshal([]byte(document), &manifest); err != nil {
				return nil, err
			}
			manifests = append(manifests, manifest)
		}
	}
	return orca.DeployStage(account, manifests...), nil
}
