package fakeplugin

import (
	"cmp"
	"encoding/json"
	"fmt"
	"path"
	"slices"
	"strings"

	clouddriverv1 "github.com/fairlead/fairlead/proto/gen/fairlead/clouddriver/v1"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

const fakeServer = "https://fake.invalid"

// Cluster fakes kubectl's output for the commands of the bridge. The zero value is empty and allows everything.
type Cluster struct {
	// UID defaults to "fake", and DefaultNamespace to "default".
	UID, DefaultNamespace string
	Deployed              []*linkv1.DeployedResource
	// IsDenied, if set, decides access reviews.
	IsDenied      func(*linkv1.Access) bool
	IsUnreachable bool
}

// IDs returns the identifiers that an agent in the cluster would declare.
func (c Cluster) IDs() []string { return []string{"host:" + fakeServer, "uid:" + c.uid()} }

func (c Cluster) uid() string { return cmp.Or(c.UID, "fake") }

// Inspect is a value for Options.Inspect.
func (c Cluster) Inspect(inspection *clouddriverv1.Inspection) *clouddriverv1.InspectionResult {
	arguments := inspection.GetArguments()
	namespace := cmp.Or(c.DefaultNamespace, "default")
	var stdout string
	switch {
	case arguments[0] == "config":
		stdout = fakeServer + "\n\n" + namespace
	case c.IsUnreachable:
		return &clouddriverv1.InspectionResult{ExitCode: 1, Stderr: []byte("Unable to connect to the server: EOF\n")}
	case arguments[0] == "api-resources":
		stdout = c.printKinds()
	case slices.Contains(arguments, "kube-system"):
		stdout = c.uid()
	case arguments[0] == "get":
		stdout = c.printDeployed(strings.Split(arguments[1], ","))
	case slices.Contains(arguments, "--dry-run=client"):
		stdout = namespace
	default:
		stdout = c.printReviews(inspection.GetStdin())
	}
	return &clouddriverv1.InspectionResult{Stdout: []byte(stdout)}
}

func apiVersion(r *linkv1.DeployedResource) string { return path.Join(r.GetGroup(), r.GetVersion()) }

func (c Cluster) printKinds() string {
	text := "pods po v1 true Pod\n"
	for _, r := range c.Deployed {
		text += fmt.Sprintln(r.GetResource(), apiVersion(r), r.GetNamespace() != "", r.GetKind())
	}
	return text
}

func (c Cluster) printDeployed(kinds []string) string {
	var text string
	for _, r := range c.Deployed {
		if slices.Contains(kinds, r.GetResource()+"."+r.GetVersion()+"."+r.GetGroup()) {
			text += fmt.Sprintf("%q %q %q %q %q %q %q false\n", apiVersion(r), r.GetKind(), r.GetNamespace(),
				r.GetName(), r.GetUid(), "kubernetes/"+r.GetKind(), r.GetName())
		}
	}
	return text + "end"
}

func (c Cluster) printReviews(stdin string) string {
	var reviews struct {
		Items []struct {
			Spec struct{ ResourceAttributes map[string]string }
		}
	}
	if err := json.Unmarshal([]byte(stdin), &reviews); err != nil {
		return err.Error()
	}
	var text string
	for _, review := range reviews.Items {
		a := review.Spec.ResourceAttributes
		access := &linkv1.Access{Verb: a["verb"], Group: a["group"], Namespace: a["namespace"],
			Resource: path.Join(a["resource"], a["subresource"])}
		text += fmt.Sprintln(c.IsDenied == nil || !c.IsDenied(access))
	}
	return text
}
