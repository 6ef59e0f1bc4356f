package inspect

import (
	"context"
	"fmt"
	"regexp"
	"strings"

	"k8s.io/apimachinery/pkg/runtime/schema"
)

const availabilityTemplate = `{range .items[*]}{.metadata.name}={.status.conditions[?(@.type=="Available")].status} {end}`

// failedGroupPattern captures the API groups in kubectl's error for an incomplete discovery.
var failedGroupPattern = regexp.MustCompile(`(?:APIs:|,) (?:([a-z0-9.-]+)/)?v\d\w*: `)

// apiResource is a line of "kubectl api-resources".
type apiResource struct {
	schema.GroupVersionResource

	kind         string
	isNamespaced bool
}

// argument returns the name that kubectl cannot confuse with a resource of another group.
func (r apiResource) argument() string { return r.Resource + "." + r.Version + "." + r.Group }

// isEvent reports whether the resources are events, which are numerous and never deployed.
func (r apiResource) isEvent() bool {
	return r.kind == "Event" && (r.Group == "" || r.Group == "events.k8s.io")
}

// parseAPIResources parses the columns NAME, SHORTNAMES (which can be empty), APIVERSION, NAMESPACED and KIND.
func parseAPIResources(out output) ([]apiResource, error) {
	if err := out.check(isMetricsDiscoveryError); err != nil {
		return nil, err
	}
	var resources []apiResource
	for line := range strings.Lines(out.text()) {
		fields := strings.Fields(line)
		if len(fields) < 4 {
			return nil, errUnexpectedOutput
		}
		last := fields[len(fields)-3:]
		version, err := schema.ParseGroupVersion(last[0])
		if err != nil {
			return nil, errUnexpectedOutput
		}
		resources = append(resources, apiResource{GroupVersionResource: version.WithResource(fields[0]),
			isNamespaced: last[1] == "true", kind: last[2]})
	}
	if len(resources) == 0 {
		return nil, errUnexpectedOutput
	}
	return resources, nil
}

// isMetricsDiscoveryError reports whether discovery failed only for metrics APIs, to which nothing can be deployed.
func isMetricsDiscoveryError(line string) bool {
	if !strings.Contains(line, "unable to retrieve the complete list of server APIs") {
		return false
	}
	failures := failedGroupPattern.FindAllStringSubmatch(line, -1)
	for _, failure := range failures {
		if !isMetricsAPI(failure[1]) {
			return false
		}
	}
	return len(failures) > 0
}

func isMetricsAPI(name string) bool { return strings.HasSuffix("."+name, ".metrics.k8s.io") }

// checkAPIServices returns an error if an aggregated API is unavailable, provided that the account may list those APIs.
// With aggregated discovery, kubectl omits the kinds of such an API without an error.
func (i *Inspector) checkAPIServices(ctx context.Context, account string) error {
	out, err := i.run(ctx, account, command{timeout: requestTimeout,
		arguments: []string{"get", "apiservices", "--output=jsonpath=" + availabilityTemplate}})
	if err != nil {
		return err
	}
	for entry := range strings.FieldsSeq(out.text()) {
		name, isUnavailable := strings.CutSuffix(entry, "=False")
		if isUnavailable && !isMetricsAPI(name) {
			return fmt.Errorf("the APIService %q is unavailable; repair or delete it", name)
		}
	}
	return out.check(isForbidden)
}

func (r apiResource) isAPIService() bool {
	return r.Group == "apiregistration.k8s.io" && r.kind == "APIService"
}
