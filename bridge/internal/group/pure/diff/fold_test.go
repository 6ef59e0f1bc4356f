package diff

import (
	"encoding/json"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/fairlead/fairlead/bridge/internal/base/kube"
	"github.com/fairlead/fairlead/internal/testing/must"
)

var web = kube.Ref{Kind: "Deployment.apps", Namespace: "shop", Name: "web"}

// updated returns a result with changes in the form "field before after".
func updated(changes ...string) Result {
	r := Result{Action: Updated}
	for _, change := range changes {
		parts := strings.Fields(change)
		r.Changes = append(r.Changes,
			Change{Path: "spec." + parts[0], Field: parts[0], Type: FieldChanged, Before: parts[1], After: parts[2]})
	}
	return r
}

func TestReport_FoldsClusters(t *testing.T) {
	const image = "image web:2.4.0 web:2.4.1"
	for name, c := range map[string]struct {
		clusters int
		result   func(i int) Result
		want     string
	}{
		"outliers": {200, func(i int) Result {
			if i == 7 || i == 9 {
				return updated(image, "replicas 6 3")
			}
			return updated(image)
		}, "198 clusters: image 2.4.0 → 2.4.1; 2 clusters: also replicas 6 → 3 (c007, c009)"},
		"a host for each cluster": {1000, func(i int) Result {
			host := fmt.Sprintf("host %d.old %[1]d.new", i)
			if i == 5 {
				return updated(host, image, "replicas 6 3")
			}
			return updated(host, image)
		}, "999 clusters: host varies by cluster (c000: 0.old → 0.new), image 2.4.0 → 2.4.1; " +
			"1 cluster: also replicas 6 → 3 (c005)"},
		"a common value and many rare ones": {100, func(i int) Result {
			if i < 10 {
				return updated(fmt.Sprintf("image web:1.%d web:2.4.1", i))
			}
			return updated(image)
		}, "90 clusters: image 2.4.0 → 2.4.1; " +
			"10 clusters: image varies by cluster (c000: 1.0 → 2.4.1) (c000, c001, c002, c003, c004 and 5 more)"},
		"different actions": {4, func(i int) Result {
			return []Result{updated(image), {Action: Created}, {Action: Unchanged}, {Action: Unchanged}}[i]
		}, "2 clusters: unchanged (c002, c003); 1 cluster: created (c001); 1 cluster: image 2.4.0 → 2.4.1 (c000)"},
	} {
		t.Run(name, func(t *testing.T) {
			var forward, backward Collector
			for i := range c.clusters {
				j := c.clusters - 1 - i
				forward.Add(fmt.Sprintf("c%03d", i), web, c.result(i))
				backward.Add(fmt.Sprintf("c%03d", j), web, c.result(j))
			}
			report := forward.Report()
			if got := strings.Join(report.Summary(), "\n"); got != "deployment/shop/web: "+c.want {
				t.Errorf("got  %s\nwant deployment/shop/web: %s", got, c.want)
			}
			if !reflect.DeepEqual(report, backward.Report()) {
				t.Error("the report depends on the order of the results")
			}
			if converted := FromProto(report.ToProto()); !reflect.DeepEqual(converted.Summary(), report.Summary()) {
				t.Errorf("the API's form of the report has the summary %q", converted.Summary())
			}
		})
	}
}

func TestReport_IsBoundedAndKeepsFlagsOfOmittedParts(t *testing.T) {
	var c Collector
	const clusters, resources = 20, 50
	for i := range clusters {
		for j := range resources {
			var changes []string
			for k := range 20 {
				changes = append(changes, fmt.Sprintf("field-%d-%d %s b", i, k, strings.Repeat("a", maxValueLength)))
			}
			c.Add(fmt.Sprint("c", i), kube.Ref{Kind: "Service", Name: fmt.Sprint("s", j)}, updated(changes...))
		}
	}
	c.Add("c0", kube.Ref{Kind: "Service", Name: "z"}, Result{Action: Unknown})
	report := c.Report()
	content, err := json.Marshal(report)
	must.NoError(t, err)
	if len(content) > 2*Public.limits().bytes || len(report.Resources)+report.OmittedResources != resources+1 {
		t.Errorf("got %d bytes for %d resources, with %d omitted", len(content), len(report.Resources),
			report.OmittedResources)
	}
	if !report.Incomplete || !report.HasChanges {
		t.Errorf("incomplete: %t, has changes: %t", report.Incomplete, report.HasChanges)
	}
	accounts := 0
	for _, v := range report.Resources[0].Variants {
		accounts += v.AccountCount
	}
	if first := report.Resources[0].Variants[0]; accounts != clusters || len(first.Changes)+first.OmittedChanges != 20 {
		t.Errorf("the first resource has %d accounts and the variant %+v", accounts, first)
	}
}

func TestCollector_KeepsImageAmongManyChanges(t *testing.T) {
	image := Change{Path: "spec.template.spec.containers[web].image", Field: "image", Before: "1", After: "2"}
	changes := slices.Concat(
		slices.Repeat([]Change{{Path: "metadata.annotations.a", Hidden: true}}, 20),
		slices.Repeat([]Change{{Path: "spec.template.metadata.labels.a", After: "b"}}, 20),
		slices.Repeat([]Change{{Path: "spec.template.spec.containers[web].env[A]", Hidden: true}}, 20),
		[]Change{image})
	var c Collector
	c.Add("a", kube.Ref{Kind: "deployment", Name: "web"}, Result{Action: Updated, Changes: changes})
	if v := c.Report().Resources[0].Variants[0]; !slices.Contains(v.Changes, image) || v.OmittedChanges == 0 {
		t.Errorf("got %+v, want the image and some omitted changes", v)
	}
}
