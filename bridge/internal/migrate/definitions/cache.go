package definitions

import (
	"cmp"
	"encoding/json"
	"slices"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/fairlead/fairlead/bridge/internal/base/kube"
	"github.com/fairlead/fairlead/bridge/internal/migrate/inspect"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// Cache collects the identifiers in an account's rows of kubesvc_cache. It keeps no manifest.
type Cache struct {
	// ClusterUID is the UID of kube-system, or "".
	ClusterUID           string
	Rows, UnreadableRows int

	deployed []*linkv1.DeployedResource
	plurals  map[schema.GroupKind]string
}

// NewCache returns an empty Cache.
func NewCache() *Cache {
	return &Cache{plurals: map[schema.GroupKind]string{{Kind: "Endpoints"}: "endpoints"}}
}

// Add reads the body of one row.
func (c *Cache) Add(body []byte) {
	c.Rows++
	manifest := findManifest(body)
	if manifest == nil {
		c.UnreadableRows++
		return
	}

	kind := manifest.GroupVersionKind()
	if kind.GroupKind().String() == "Namespace" && manifest.GetName() == "kube-system" {
		c.ClusterUID = string(manifest.GetUID())
	}
	if kind.Kind == "CustomResourceDefinition" {
		c.addPlural(manifest)
	}
	if inspect.IsDeployed(manifest) {
		c.deployed = append(c.deployed, &linkv1.DeployedResource{Group: kind.Group, Version: kind.Version,
			Kind: kind.Kind, Namespace: manifest.GetNamespace(), Name: manifest.GetName(),
			Uid: string(manifest.GetUID())})
	}
}

func (c *Cache) addPlural(crd *unstructured.Unstructured) {
	group, _, _ := unstructured.NestedString(crd.Object, "spec", "group")
	kind, _, _ := unstructured.NestedString(crd.Object, "spec", "names", "kind")
	plural, _, _ := unstructured.NestedString(crd.Object, "spec", "names", "plural")
	c.plurals[schema.GroupKind{Group: group, Kind: kind}] = plural
}

// Deployed returns the cached resources that Spinnaker has deployed, sorted.
func (c *Cache) Deployed() []*linkv1.DeployedResource {
	for _, r := range c.deployed {
		kind := schema.GroupKind{Group: r.GetGroup(), Kind: r.GetKind()}
		r.Resource = cmp.Or(c.plurals[kind], kube.Plural(r.GetKind()))
	}
	slices.SortFunc(c.deployed, func(a, b *linkv1.DeployedResource) int {
		return cmp.Or(cmp.Compare(a.GetNamespace(), b.GetNamespace()), cmp.Compare(a.GetKind(), b.GetKind()),
			cmp.Compare(a.GetName(), b.GetName()))
	})
	return c.deployed
}

// findManifest returns the manifest in a row, or nil. Armory does not document the format, so findManifest accepts a
// plain manifest, and the format of Clouddriver's own cache.
func findManifest(body []byte) *unstructured.Unstructured {
	fields, err := decodeObject(body)
	if err != nil {
		return nil
	}
	for _, wrapper := range []string{"attributes", "manifest"} {
		if inner, err := decodeObject(fields[wrapper]); err == nil {
			fields = inner
		}
	}

	text, err := json.Marshal(fields)
	manifest := &unstructured.Unstructured{}
	if err != nil || json.Unmarshal(text, &manifest.Object) != nil {
		return nil
	}
	if manifest.GetAPIVersion() == "" || manifest.GetKind() == "" || manifest.GetName() == "" {
		return nil
	}
	return manifest
}
