package operator_test

import (
	"flag"
	"fmt"
	"os"
	"reflect"
	"strings"
	"testing"
)

var update = flag.Bool("update", false, "regenerate monitoring/prometheusrule.yml")

const ruleHeader = `# PrometheusRule for the Prometheus Operator. Generated from rules.yml by: go test ./operator -run PrometheusRule -update
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: fairlead
  namespace: spinnaker
spec:
`

func TestPrometheusRule_MatchesRuleFile(t *testing.T) {
	const rules, object = "monitoring/rules.yml", "monitoring/prometheusrule.yml"
	if *update {
		content := []byte(ruleHeader)
		for line := range strings.Lines(readFile(t, rules)) {
			if !strings.HasPrefix(line, "#") {
				content = append(content, "  "+line...)
			}
		}
		if err := os.WriteFile(object, content, 0o644); err != nil {
			t.Fatal(err)
		}
	}
	got := readDocuments(t, object)[0]
	if got["kind"] != "PrometheusRule" || !reflect.DeepEqual(got["spec"], readDocuments(t, rules)[0]) {
		t.Errorf("%s does not match %s; run: go test ./operator -run PrometheusRule -update", object, rules)
	}
}

// Prometheus writes up and scrape_* for each endpoint. Endpoints with equal target labels would share those series.
func TestPodMonitor_EndpointsHaveDistinctTargetLabels(t *testing.T) {
	paths := map[string]any{} // by the labels that the relabelings set
	for _, endpoint := range nestedValue(readDocuments(t, "monitoring/podmonitor.yml")[0], "spec",
		"podMetricsEndpoints").([]any) {
		labels := map[any]any{}
		for _, relabeling := range nestedValue(endpoint, "relabelings").([]any) {
			if target := nestedValue(relabeling, "targetLabel"); target != nil {
				labels[target] = nestedValue(relabeling, "replacement")
			}
		}
		key := fmt.Sprint(labels)
		if other, found := paths[key]; found {
			t.Errorf("%s and %s have the same target labels: %s", other, nestedValue(endpoint, "path"), key)
		}
		paths[key] = nestedValue(endpoint, "path")
	}
}
