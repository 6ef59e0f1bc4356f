package embedded

import (
	"encoding/json"
	"net/http"
	"strings"
	"testing"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/client-go/kubernetes"
)

const widgetCRD = `{"apiVersion":"apiextensions.k8s.io/v1","kind":"CustomResourceDefinition","metadata":{"name":"widgets.example.com"},"spec":{
	"group":"example.com","scope":"Namespaced","names":{"kind":"Widget","plural":"widgets"},"versions":[
	{"name":"v1","served":true,"storage":true,"subresources":{"status":{},"scale":{"specReplicasPath":".spec.size","statusReplicasPath":".status.size"}},
	"schema":{"openAPIV3Schema":{"type":"object","properties":{
		"spec":{"type":"object","required":["size"],"properties":{"size":{"type":"integer"},"color":{"type":"string","default":"red"}}},
		"status":{"type":"object","x-kubernetes-preserve-unknown-fields":true}}}}},
	{"name":"v1beta1","served":true,"storage":false,"schema":{"openAPIV3Schema":{"type":"object","x-kubernetes-preserve-unknown-fields":true}}}]}}`

// doJSON sends a JSON request and returns the decoded response.
func doJSON(t *testing.T, client *kubernetes.Clientset, verb, path, body string) (map[string]any, error) {
	t.Helper()
	request := client.RESTClient().Verb(verb).AbsPath(strings.Split(path, "?")[0])
	if body != "" {
		request.Body([]byte(body)).SetHeader(
			"Content-Type", map[string]string{http.MethodPatch: "application/merge-patch+json"}[verb],
		)
		if verb != http.MethodPatch {
			request.SetHeader("Content-Type", "application/json")
		}
	}
	raw, err := request.DoRaw(t.Context())
	if err != nil {
		return nil, err
	}
	var content map[string]any
	if err := json.Unmarshal(raw, &content); err != nil {
		t.Fatalf("%s %s: %v", verb, path, err)
	}
	return content, nil
}

func TestCRD_ServesKindWithDefaultsAndPruning(t *testing.T) {
	client := newClientset(t, Start(t))
	defined, err := doJSON(t, client, http.MethodPost, "/apis/apiextensions.k8s.io/v1/customresourcedefinitions", widgetCRD)
	if err != nil {
		t.Fatal(err)
	}
	if text := string(mustMarshal(defined["status"])); !strings.Contains(text, `"type":"Established"`) {
		t.Errorf("CRD status: %s", text)
	}
	const widgetsURL = "/apis/example.com/v1/namespaces/default/widgets"
	created, err := doJSON(
		t, client, http.MethodPost, widgetsURL,
		`{"apiVersion":"example.com/v1","kind":"Widget","metadata":{"name":"one"},"spec":{"size":2,"weight":3},"status":{"size":1}}`,
	)
	if err != nil {
		t.Fatal(err)
	}
	if text := string(mustMarshal(created["spec"])); text != `{"color":"red","size":2}` || created["status"] != nil {
		t.Errorf("the object has %s and status %v", text, created["status"])
	}
	if _, err := doJSON(
		t, client, http.MethodPost, widgetsURL,
		`{"apiVersion":"example.com/v1","kind":"Widget","metadata":{"name":"two"},"spec":{"size":"big"}}`,
	); !apierrors.IsInvalid(err) {
		t.Errorf("create that violates the schema: %v", err)
	}
	scaled, err := doJSON(t, client, http.MethodPatch, widgetsURL+"/one/scale", `{"spec":{"replicas":5}}`)
	if err != nil || string(mustMarshal(scaled["spec"])) != `{"replicas":5}` {
		t.Errorf("scaled: %v, %v", err, scaled)
	}
	if _, err := doJSON(
		t, client, http.MethodPatch, widgetsURL+"/one/status", `{"status":{"size":5},"spec":{"size":9}}`,
	); err != nil {
		t.Error(err)
	}
	other, err := doJSON(t, client, http.MethodGet, strings.Replace(widgetsURL, "v1", "v1beta1", 1)+"/one", "")
	if err != nil || other["apiVersion"] != "example.com/v1beta1" ||
		string(mustMarshal(other["spec"])) != `{"color":"red","size":5}` ||
		string(mustMarshal(other["status"])) != `{"size":5}` {
		t.Errorf("in the other version: %v, %v", err, other)
	}
}

func TestCRD_DeletionRemovesKindAndObjects(t *testing.T) {
	client := newClientset(t, Start(t))
	for range 2 {
		const definition = "/apis/apiextensions.k8s.io/v1/customresourcedefinitions"
		if _, err := doJSON(t, client, http.MethodPost, definition, widgetCRD); err != nil {
			t.Fatal(err)
		}
		const widgetsURL = "/apis/example.com/v1/namespaces/default/widgets"
		if _, err := doJSON(
			t, client, http.MethodPost, widgetsURL,
			`{"apiVersion":"example.com/v1","kind":"Widget","metadata":{"name":"one"},"spec":{"size":2}}`,
		); err != nil {
			t.Fatal(err)
		}
		if _, err := doJSON(t, client, http.MethodDelete, definition+"/widgets.example.com", ""); err != nil {
			t.Fatal(err)
		}
		if _, err := doJSON(t, client, http.MethodGet, widgetsURL, ""); !apierrors.IsNotFound(err) {
			t.Errorf("list after deleting the CRD: %v", err)
		}
	}
}
