package embedded

import (
	"encoding/json"
	"net/http"
	"testing"

	"github.com/fairlead/fairlead/internal/testing/must"
)

// requiredDiscoveryFields lists the required fields of each discovery type in the Kubernetes OpenAPI specification.
// Kubernetes' Java client rejects a document in which one of them is missing or null. A value names the type of the
// field or of its items, and is empty for other types.
func requiredDiscoveryFields() map[string]map[string]string {
	return map[string]map[string]string{
		"APIVersions":               {"versions": "", "serverAddressByClientCIDRs": "ServerAddressByClientCIDR"},
		"ServerAddressByClientCIDR": {"clientCIDR": "", "serverAddress": ""},
		"APIGroupList":              {"groups": "APIGroup"},
		"APIGroup":                  {"name": "", "versions": "GroupVersionForDiscovery"},
		"GroupVersionForDiscovery":  {"groupVersion": "", "version": ""},
		"APIResourceList":           {"groupVersion": "", "resources": "APIResource"},
		"APIResource":               {"name": "", "singularName": "", "namespaced": "", "kind": "", "verbs": ""},
		"Info": {"major": "", "minor": "", "gitVersion": "", "gitCommit": "", "gitTreeState": "", "buildDate": "",
			"goVersion": "", "compiler": "", "platform": ""},
	}
}

func checkRequiredFields(t *testing.T, path, typeName string, object map[string]any) {
	t.Helper()
	for field, value := range object {
		if value == nil {
			t.Errorf("%s: %s is null", path, field)
		}
	}
	for field, itemType := range requiredDiscoveryFields()[typeName] {
		value, ok := object[field]
		if !ok {
			t.Errorf("%s: %s is missing", path, field)
		}
		if items, _ := value.([]any); itemType != "" {
			for _, item := range items {
				checkRequiredFields(t, path+" "+field, itemType, item.(map[string]any))
			}
		}
	}
}

func TestDiscovery_HasRequiredFields(t *testing.T) {
	client := newClientset(t, Start(t))
	_, err := doJSON(t, client, http.MethodPost, "/apis/apiextensions.k8s.io/v1/customresourcedefinitions", widgetCRD)
	must.NoError(t, err)
	types := map[string]string{
		"/version": "Info", "/api": "APIVersions", "/api/v1": "APIResourceList", "/apis": "APIGroupList",
	}
	groups, err := client.Discovery().ServerGroups()
	must.NoError(t, err)
	for _, group := range groups.Groups[1:] { // The first group is the core API.
		types["/apis/"+group.Name] = "APIGroup"
		for _, version := range group.Versions {
			types["/apis/"+version.GroupVersion] = "APIResourceList"
		}
	}
	if types["/apis/example.com/v1beta1"] == "" {
		t.Fatalf("the CRD is missing from %v", types)
	}
	for path, typeName := range types {
		// The Java client adds a slash to these paths.
		for _, path := range []string{path, path + "/"} {
			content, err := client.RESTClient().Get().AbsPath(path).SetHeader("Accept", "application/json").
				DoRaw(t.Context())
			if err != nil {
				t.Errorf("%s: %v", path, err)
				continue
			}
			var document map[string]any
			must.NoError(t, json.Unmarshal(content, &document))
			checkRequiredFields(t, path, typeName, document)
		}
	}
}
