package providers

import (
	"context"
	"encoding/json"
	"fmt"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/client-go/dynamic"
	"k8s.io/client-go/tools/clientcmd"
	"sigs.k8s.io/yaml"

	"github.com/fairlead/fairlead/integration/benchmarks/internal/recorded"
	"github.com/fairlead/fairlead/integration/benchmarks/internal/stubs"
	"github.com/fairlead/fairlead/testenv/fakekube"
)

const podImage = "registry.example.com/team/app:1"

// copiedKind is a kind that users create. Controllers create the others.
type copiedKind struct {
	group, plural, kind string
	// adapt turns the nth resource of a fake into one that an API server accepts.
	adapt func(resource object, n int) error
}

// copyApplications creates the applications and CRDs of a fake cluster in a real one.
func copyApplications(ctx context.Context, model *fakekube.Cluster, kubeconfig string) error {
	config, err := clientcmd.BuildConfigFromFlags("", kubeconfig)
	if err != nil {
		return err
	}
	config.QPS = -1
	client, err := dynamic.NewForConfig(config)
	if err != nil {
		return err
	}
	if err := stubs.DefineCRDs(model); err != nil {
		return err
	}

	unchanged := func(object, int) error { return nil }
	for _, k := range []copiedKind{
		{"", "namespaces", "Namespace", unchanged},
		{"apiextensions.k8s.io", "customresourcedefinitions", "CustomResourceDefinition", addSchema},
		{"", "services", "Service", removeClusterIP},
		{"networking.k8s.io", "networkpolicies", "NetworkPolicy", unchanged},
		{"apps", "deployments", "Deployment", useRecordedPod},
	} {
		for n, stored := range model.Store(k.group, k.plural).List("") {
			if stored.Name == metav1.NamespaceDefault || stored.Name == metav1.NamespaceSystem {
				continue
			}
			if err := k.create(ctx, client, stored, n); err != nil {
				return fmt.Errorf("create %s %s: %w", k.kind, stored.Name, err)
			}
		}
	}
	return nil
}

func (k copiedKind) create(ctx context.Context, client dynamic.Interface, stored fakekube.StoredObject, n int) error {
	resource := &unstructured.Unstructured{}
	if err := json.Unmarshal(stored.JSON, &resource.Object); err != nil {
		return err
	}
	version := schema.GroupVersion{Group: k.group, Version: "v1"}
	resource.SetGroupVersionKind(version.WithKind(k.kind))
	resource.SetUID("")
	resource.SetResourceVersion("")
	resource.SetManagedFields(nil)
	if err := k.adapt(resource.Object, n); err != nil {
		return err
	}
	_, err := client.Resource(version.WithResource(k.plural)).Namespace(stored.Namespace).
		Create(ctx, resource, metav1.CreateOptions{})
	return err
}

func addSchema(crd object, _ int) error {
	version := crd["spec"].(object)["versions"].([]any)[0].(object)
	version["schema"] = object{"openAPIV3Schema": object{"type": "object"}}
	return nil
}

func removeClusterIP(service object, _ int) error {
	delete(service["spec"].(object), "clusterIP")
	return nil
}

// useRecordedPod gives a Deployment the pod template from which the fakes' pods were recorded.
func useRecordedPod(deployment object, n int) error {
	documents := strings.Split(strings.ReplaceAll(recorded.Deployments, "IMAGE", podImage), "\n---\n")[1:]
	var original struct{ Spec struct{ Template object } }
	if err := yaml.Unmarshal([]byte(documents[n%len(documents)]), &original); err != nil {
		return err
	}
	spec, template := deployment["spec"].(object), original.Spec.Template
	template["metadata"].(object)["labels"].(object)["app"] = deployment["metadata"].(object)["name"]
	spec["template"] = template
	return nil
}
