package inspect

import (
	"fmt"
	"regexp"
	"strings"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/fairlead/fairlead/proto/cats"
)

const (
	endOfListing = "end"
	// listingTemplate prints the identifiers of the resources that have Clouddriver's artifact annotations. It must not
	// fail for any resource, because kubectl would then print its input.
	listingTemplate = `{{range .items}}{{$item := .}}{{with .metadata}}{{$meta := .}}{{with .annotations}}` +
		`{{if index . "artifact.spinnaker.io/type"}}{{printf "%q %q %q %q %q %q %q %t\n" $item.apiVersion $item.kind ` +
		`(or $meta.namespace "") $meta.name (or $meta.uid "") (index . "artifact.spinnaker.io/type") ` +
		`(or (index . "artifact.spinnaker.io/name") "") (not (not $meta.ownerReferences))}}` +
		`{{end}}{{end}}{{end}}{{end}}` + endOfListing
)

var versionSuffixPattern = regexp.MustCompile(`-v\d{3,}$`)

// listedResource is a line that listingTemplate prints.
type listedResource struct {
	apiVersion, kind, namespace, name, uid string
	artifactType, artifactName             string
	hasOwner                               bool
}

func parseListing(text string) ([]listedResource, error) {
	text, isComplete := strings.CutSuffix(text, endOfListing)
	if !isComplete {
		return nil, errUnexpectedOutput
	}
	var resources []listedResource
	for line := range strings.Lines(text) {
		var r listedResource
		if _, err := fmt.Sscanf(line, "%q %q %q %q %q %q %q %t", &r.apiVersion, &r.kind, &r.namespace, &r.name, &r.uid,
			&r.artifactType, &r.artifactName, &r.hasOwner); err != nil {
			return nil, errUnexpectedOutput
		}
		// Early releases of Clouddriver quoted the values of annotations.
		r.artifactType = strings.Trim(r.artifactType, `"`)
		r.artifactName = strings.Trim(r.artifactName, `"`)
		resources = append(resources, r)
	}
	return resources, nil
}

// isDeployed reports whether the artifact annotations describe the resource itself, instead of its parent.
func (r listedResource) isDeployed() bool {
	artifactKind, _, _ := strings.Cut(strings.TrimPrefix(r.artifactType, "kubernetes/"), ".")
	if !strings.EqualFold(artifactKind, r.kind) {
		return false
	}
	if !r.hasOwner {
		return true
	}

	// A controller can adopt a deployed resource, but it can also create a child of the same kind.
	isCustomArtifact := strings.Contains(r.artifactType, ".")
	own := cats.TypeOf(r.apiVersion, r.kind)
	if isCustomArtifact && !strings.EqualFold(r.artifactType, "kubernetes/"+string(own)) {
		return false
	}
	return r.name == r.artifactName || versionSuffixPattern.ReplaceAllString(r.name, "") == r.artifactName
}

// IsDeployed reports whether Spinnaker has deployed a resource.
func IsDeployed(manifest *unstructured.Unstructured) bool {
	annotations := manifest.GetAnnotations()
	return listedResource{
		apiVersion:   manifest.GetAPIVersion(),
		kind:         manifest.GetKind(),
		name:         manifest.GetName(),
		artifactType: strings.Trim(annotations["artifact.spinnaker.io/type"], `"`),
		artifactName: strings.Trim(annotations["artifact.spinnaker.io/name"], `"`),
		hasOwner:     len(manifest.GetOwnerReferences()) > 0,
	}.isDeployed()
}
