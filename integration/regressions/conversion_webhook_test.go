package regressions

import (
	"fmt"
	"regexp"
	"testing"

	"github.com/fairlead/fairlead/internal/testing/unreachable"
)

// collectorCRD stores v1alpha1 and prefers v1beta1, so every list needs a conversion.
const collectorCRD = `{"apiVersion":"apiextensions.k8s.io/v1","kind":"CustomResourceDefinition",
"metadata":{"name":"collectors.example.com"},
"spec":{"group":"example.com","scope":"Namespaced","names":{"kind":"Collector","plural":"collectors"},"versions":[
 {"name":"v1alpha1","served":true,"storage":true,"schema":{"openAPIV3Schema":{"type":"object"}}},
 {"name":"v1beta1","served":true,"storage":false,"schema":{"openAPIV3Schema":{"type":"object"}}}]}}`

// An operator crashes or is removed, and takes the conversion webhook of its custom kind with it. See
// https://github.com/argoproj/argo-cd/issues/20828.
func TestConversionWebhook_FailureAffectsOnlyItsKind(t *testing.T) {
	f := startListingFixture(t, nil, "deployment", "replicaSet", "pod", "Collector.example.com")
	const table = "Collector_example_com"
	createCollector := func(name string) {
		f.kubectl(fmt.Sprintf(`{"apiVersion":"example.com/v1alpha1","kind":"Collector",
"metadata":{"name":%q,"namespace":"default"}}`, name), "create", "--validate=false", "-f", "-")
	}
	setConversion := func(conversion string) {
		f.kubectl("", "patch", "crd/collectors.example.com", "--type=json", "-p",
			`[{"op":"replace","path":"/spec/conversion","value":`+conversion+`}]`)
	}
	f.kubectl(collectorCRD, "create", "--validate=false", "-f", "-")
	f.kubectl("", "wait", "--for=condition=Established", "crd/collectors.example.com")
	createCollector("traces")
	f.awaitRows(table, "%", 1)

	setConversion(fmt.Sprintf(`{"strategy":"Webhook","webhook":{"conversionReviewVersions":["v1"],
"clientConfig":{"url":"https://%s/convert"}}}`, unreachable.Address(t)))
	const problem = `cannot cache Collector\.example\.com: the conversion webhook fails`
	wrongClaim := regexp.MustCompile(`is not responding|firewall|KINDS LIVE.*Collector`)
	expectProblem := func() {
		t.Helper()
		for n := range f.env.Bridges {
			shown := f.awaitOutput(n, "account show ACCOUNT", `HEALTH +Degraded`, problem,
				`KINDS FAILING +Collector\.example\.com`, `fix +repair the webhook`)
			if wrongClaim.MatchString(shown) {
				t.Errorf("bridge %d blames the API server or calls the kind live:\n%s", n, shown)
			}
		}
	}
	expectProblem()

	f.restartAgent()
	f.deploy("default", "web")
	f.awaitPage(f.env.Agents[0].Admin+"/accounts", problem, `"Kind": ?"Collector\.example\.com"`)
	expectProblem()
	for n, bridge := range f.env.Bridges {
		for _, command := range []string{"account list", "status", "doctor"} {
			f.awaitOutput(n, command, problem)
		}
		f.awaitPage(bridge.Metrics, `fairlead_bridge_account_list_failures\{account="`+f.account+`"\} 1`)
	}
	f.awaitRows(table, "%", 1)

	setConversion(`{"strategy":"None"}`)
	f.awaitOutput(0, "account show ACCOUNT", `HEALTH +Healthy`, `KINDS LIVE.*Collector`, `PROBLEMS +none`)
	createCollector("metrics")
	f.awaitRows(table, "%", 2)
}
