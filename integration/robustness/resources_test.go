package robustness

import (
	"context"
	"fmt"
	"strings"
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/client-go/dynamic"
	"sigs.k8s.io/yaml"

	"github.com/fairlead/fairlead/internal/testing/must"
)

// Each account has a Deployment and a Service of each of these names.
const (
	// The steady resources never change, so their rows must never be written again.
	steadyName = "steady"
	// The sentinel resources change to show that the cache has all earlier changes of their kind.
	sentinelName = "sentinel"
)

// Each account also has busyServices Services with this prefix, which change constantly.
const (
	busyName     = "busy"
	busyServices = 5
)

// These are the kinds of the load, as Clouddriver spells them.
const (
	deploymentKind = "deployment"
	replicaSetKind = "replicaSet"
	podKind        = "pod"
	serviceKind    = "service"
	secretKind     = "secret"
)

// secretPrefix starts each Secret value. Its length is a multiple of three, so it has a fixed encoding in base64.
const secretPrefix = "hunter2-hush"

// cachedKinds returns the kinds of the load that have rows.
func cachedKinds() []string { return []string{deploymentKind, replicaSetKind, podKind, serviceKind} }

func (i *install) resources(kind, namespace string) dynamic.ResourceInterface {
	group := map[string]string{deploymentKind: "apps", replicaSetKind: "apps"}[kind]
	resource := schema.GroupVersionResource{Group: group, Version: "v1", Resource: strings.ToLower(kind) + "s"}
	return i.kube.Resource(resource).Namespace(namespace)
}

// manifest describes a resource of the load.
type manifest struct {
	kind, namespace, name string
	// generatesName makes name a prefix, so that a repeated create is not rejected.
	generatesName bool
	application   string
	// version is the label that tells which operation wrote the resource.
	version string
	// tier is the label by which a Service selects the pods of Deployments.
	tier string
	// isRejected makes the API server reject a Secret, with a message that quotes its value.
	isRejected bool
}

func (m manifest) String() string {
	name := "name: " + m.name
	if m.generatesName {
		name = "generateName: " + m.name + "-"
	}
	moniker := fmt.Sprintf("{moniker.spinnaker.io/application: %s, moniker.spinnaker.io/cluster: %s %s}",
		m.application, m.kind, m.name)
	metadata := fmt.Sprintf(`metadata: {%s, namespace: %s, annotations: %s, labels: {app: %s, version: %q, reject: "%t"}}`,
		name, m.namespace, moniker, m.application, m.version, m.isRejected)
	switch m.kind {
	case deploymentKind:
		return fmt.Sprintf(`{apiVersion: apps/v1, kind: Deployment, %s, spec: {replicas: 1,
 selector: {matchLabels: {name: %s}}, template: {metadata: {annotations: %s, labels: {name: %[2]s, tier: %[4]s}},
 spec: {terminationGracePeriodSeconds: 0, containers: [{name: web, image: example.com/web}]}}}}`,
			metadata, m.name, moniker, m.tier)
	case serviceKind:
		return fmt.Sprintf(`{apiVersion: v1, kind: Service, %s,
 spec: {clusterIP: None, selector: {tier: %s}, ports: [{port: 80}]}}`, metadata, m.tier)
	default:
		return fmt.Sprintf("{apiVersion: v1, kind: Secret, %s, stringData: {password: %s%s}}", metadata, secretPrefix,
			m.version)
	}
}

// json returns the manifest as Clouddriver would send it.
func (m manifest) json() string {
	encoded, err := yaml.YAMLToJSON([]byte(m.String()))
	if err != nil {
		panic(err) // The templates are constant.
	}
	return string(encoded)
}

const (
	rejectionPolicy = `{apiVersion: admissionregistration.k8s.io/v1, kind: ValidatingAdmissionPolicy,
 metadata: {name: reject}, spec: {
 matchConstraints: {objectSelector: {matchLabels: {reject: "true"}},
  resourceRules: [{apiGroups: [""], apiVersions: [v1], operations: [CREATE, UPDATE], resources: [secrets]}]},
 validations: [{expression: "false", messageExpression: "'weak password ' + string(object.data.password)"}]}}`
	rejectionBinding = `{apiVersion: admissionregistration.k8s.io/v1, kind: ValidatingAdmissionPolicyBinding,
 metadata: {name: reject}, spec: {policyName: reject, validationActions: [Deny]}}`
)

// createFixedResources creates the resources that outlast all histories.
func (i *install) createFixedResources(ctx context.Context) error {
	documents := []string{rejectionPolicy, rejectionBinding}
	for _, account := range accountNames() {
		documents = append(documents, "{apiVersion: v1, kind: Namespace, metadata: {name: "+account+"}}")
		for _, name := range []string{steadyName, sentinelName} {
			for _, kind := range []string{deploymentKind, serviceKind} {
				m := manifest{kind: kind, namespace: account, name: name, application: name, tier: name}
				documents = append(documents, m.String())
			}
		}
		for n := range busyServices {
			m := manifest{kind: serviceKind, namespace: account, name: fmt.Sprint(busyName, n), application: busyName,
				tier: "t0"}
			documents = append(documents, m.String())
		}
	}
	for _, document := range documents {
		var object unstructured.Unstructured
		if err := yaml.Unmarshal([]byte(document), &object); err != nil {
			return err
		}
		plural := strings.Replace(strings.ToLower(object.GetKind())+"s", "policys", "policies", 1)
		client := i.kube.Resource(object.GroupVersionKind().GroupVersion().WithResource(plural))
		if _, err := client.Namespace(object.GetNamespace()).Create(ctx, &object, metav1.CreateOptions{}); err != nil {
			return err
		}
	}
	return nil
}

// awaitFixedPods waits until controllers have no reason to change the fixed resources.
func (i *install) awaitFixedPods(t *testing.T) {
	t.Helper()
	await(t, "the fixed Deployments", func(ctx context.Context) error {
		deployments := i.resources(deploymentKind, metav1.NamespaceAll)
		list, err := deployments.List(ctx, metav1.ListOptions{LabelSelector: "app"})
		if err != nil {
			return err
		}
		for _, deployment := range list.Items {
			available, _, _ := unstructured.NestedInt64(deployment.Object, "status", "availableReplicas")
			if available != 1 {
				return fmt.Errorf("%s/%s is not available", deployment.GetNamespace(), deployment.GetName())
			}
		}
		return nil
	})
}

// deleteResources deletes what the load has left. The next history checks that their rows are gone.
func (i *install) deleteResources(t *testing.T) {
	t.Helper()
	fixed := strings.Join([]string{steadyName, sentinelName, busyName}, ",")
	load := metav1.ListOptions{LabelSelector: "app, app notin (" + fixed + ")"}
	for _, account := range accountNames() {
		for _, kind := range []string{deploymentKind, serviceKind, secretKind} {
			must.NoError(t, i.resources(kind, account).DeleteCollection(t.Context(), metav1.DeleteOptions{}, load))
		}
	}
}
