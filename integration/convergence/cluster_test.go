package convergence

import (
	"cmp"
	"context"
	"errors"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/dynamic"

	"github.com/fairlead/fairlead/internal/testing/must"
	"github.com/fairlead/fairlead/testenv"
)

// clusterClient reads and writes the resources of one sequence directly, without Fairlead.
type clusterClient struct{ scope }

func (c clusterClient) resource(n int, k kind) dynamic.ResourceInterface {
	return c.env.clusters[n].Resource(k.resource()).Namespace(textIf(k.isNamespaced(), c.name))
}

// createNamespaces creates the namespace in each cluster, and deletes all resources at the end of the sequence. The
// empty namespace stays until the cluster stops, because its deletion would list every kind.
func (c clusterClient) createNamespaces(kinds []kind) {
	for n := range clusterCount {
		c.createNamespace(n)
		c.t.Cleanup(func() {
			for _, k := range kinds {
				c.delete(n, k)
			}
		})
	}
}

func (c clusterClient) createNamespace(n int) {
	c.create(n, namespace, manifest(`{"apiVersion":"v1","kind":"Namespace","metadata":{"name":"`+c.name+`"}}`))
}

// awaitDeletion waits until cluster n has no resource with the kind and name.
func (c clusterClient) awaitDeletion(n int, k kind, name string) {
	c.await("the deletion of "+string(k)+" "+name, func() error {
		if _, err := c.resource(n, k).Get(c.ctx, name, metav1.GetOptions{}); !apierrors.IsNotFound(err) {
			return cmp.Or(err, errors.New("it exists"))
		}
		return nil
	})
}

func (c clusterClient) create(n int, k kind, m manifest) {
	_, err := c.resource(n, k).Create(c.ctx, m.decode(), metav1.CreateOptions{FieldManager: "kubectl-create"})
	must.NoError(c.t, err)
}

func (c clusterClient) delete(n int, k kind) {
	if err := c.resource(n, k).Delete(c.ctx, c.name, metav1.DeleteOptions{}); !apierrors.IsNotFound(err) {
		must.NoError(c.t, err)
	}
}

func (c clusterClient) patch(n int, w outsideWrite) {
	patchType := types.StrategicMergePatchType
	if w.kind == widget || w.kind == service {
		patchType = types.MergePatchType
	}
	_, err := c.resource(n, w.kind).Patch(c.ctx, c.name, patchType, []byte(w.patch),
		metav1.PatchOptions{FieldManager: w.manager}, w.subresources...)
	must.NoError(c.t, err)
}

// read returns the state of all clusters. It waits for deletions that are in progress.
func (c clusterClient) read(kinds []kind) (result snapshot) {
	for n := range result {
		result[n] = clusterState{}
		for _, k := range kinds {
			must.NoError(c.t, testenv.Wait(c.ctx, func(ctx context.Context) error {
				object, err := c.resource(n, k).Get(ctx, c.name, metav1.GetOptions{})
				switch {
				case apierrors.IsNotFound(err):
					return nil
				case err != nil:
					return err
				case object.GetDeletionTimestamp() != nil:
					return errors.New(string(k) + " is terminating")
				}
				result[n][k] = flatten(object)
				return nil
			}))
		}
	}
	return result
}
