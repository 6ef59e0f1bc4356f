package parity

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/fairlead/fairlead/internal/testing/must"
	"github.com/fairlead/fairlead/testenv"
)

// testCustomKinds defines, uses and deletes a custom kind while everything is running. The rows and the views must
// follow. As with the built-in provider, the account's kind map never has the kind. The application has other members,
// because custom resources alone do not create an application.
func testCustomKinds(t *testing.T, s *suite) {
	ctx := must.Context(t, 3*time.Minute)
	const kind, app = "Gadget.come.example.com", "canary"
	definition := objectRef{"apiextensions.k8s.io/v1", "CustomResourceDefinition", "", "gadgets.come.example.com"}
	gadget := objectRef{"come.example.com/v1", "Gadget", "parity", "first"}
	lookUpKind := func(ctx context.Context) (views, rows, account bool, err error) {
		view, err := s.get(ctx, "/applications/"+app+"/rawResources")
		if err != nil {
			return false, false, false, err
		}
		cached, err := s.cachedVersions(ctx, allKindsAccount)
		if err != nil {
			return false, false, false, err
		}
		for id := range cached {
			rows = rows || strings.Contains(id, kind)
		}
		credentials, err := s.get(ctx, "/credentials/"+allKindsAccount)
		if err != nil {
			return false, false, false, err
		}
		resources, _ := view.([]any)
		for _, resource := range resources {
			views = views || stringField(resource, "kind") == kind &&
				stringField(resource, "account") == allKindsAccount
		}
		return views, rows, stringField(fieldOf(credentials, "spinnakerKindMap"), kind) != "", nil
	}
	checkPresence := func(want bool) func(context.Context) error {
		return func(ctx context.Context) error {
			views, rows, account, err := lookUpKind(ctx)
			if err == nil && (views != want || rows != want || account) {
				err = fmt.Errorf("in views: %v, in rows: %v, want %v; in the kind map: %v", views, rows, want, account)
			}
			return err
		}
	}
	must.NoError(t, checkPresence(false)(ctx))
	for range 2 {
		must.NoError(t, s.cluster.Create(ctx, []*unstructured.Unstructured{{Object: map[string]any{
			"apiVersion": definition.version, "kind": definition.kind,
			"metadata": map[string]any{"name": definition.name},
			"spec": map[string]any{"group": "come.example.com", "scope": "Namespaced",
				"names": map[string]any{"plural": "gadgets", "singular": "gadget", "kind": "Gadget",
					"listKind": "GadgetList"},
				"versions": []any{map[string]any{"name": "v1", "served": true, "storage": true,
					"schema": map[string]any{"openAPIV3Schema": map[string]any{"type": "object",
						"x-kubernetes-preserve-unknown-fields": true}}}}},
		}}}))
		object := &unstructured.Unstructured{Object: map[string]any{"apiVersion": gadget.version, "kind": gadget.kind,
			"metadata": map[string]any{"name": gadget.name, "namespace": gadget.namespace,
				"annotations": map[string]any{applicationAnnotation: app}}}}
		must.NoError(t, testenv.Wait(ctx, func(ctx context.Context) error {
			return s.cluster.Create(ctx, []*unstructured.Unstructured{object})
		}))
		must.NoError(t, testenv.Wait(ctx, checkPresence(true)))
		must.NoError(t, s.deleteObject(ctx, definition, false))
		must.NoError(t, testenv.Wait(ctx, checkPresence(false)))
	}
	// No other row may have been added or removed.
	must.NoError(t, testenv.Wait(ctx, func(ctx context.Context) error { return s.checkAgentInSync(ctx, s.pairs[1]) }))
}
