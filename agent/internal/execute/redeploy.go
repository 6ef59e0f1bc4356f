package execute

import (
	"context"
	"errors"
	"io"
	"runtime/debug"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"

	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

var errImpersonatedDeploy = errors.New(
	"kubernetes.impersonate is enabled, so the result depends on the user who deploys")

// redeploy is a dry run of the next deploy of one resource.
type redeploy struct {
	executor *Executor
	resource *linkv1.DeployedResource
	// live is nil until the resource has been read.
	live *unstructured.Unstructured
	// operation is the last dry run, or nil. warnings holds its warnings.
	operation *linkv1.Operation
	warnings  []string
}

// DryRunRedeploy reads a resource, and deploys it again as a server-side dry run. It never panics and never returns
// nil.
func (e *Executor) DryRunRedeploy(ctx context.Context,
	resource *linkv1.DeployedResource) (result *linkv1.DryRunResult) {
	defer func() {
		if p := recover(); p != nil {
			e.log.Error("dry run panicked", "panic", p, "stack", string(debug.Stack()))
			result = unknownResult("the dry run failed because of a bug in the agent; see the agent log for details")
		}
	}()

	d := &redeploy{executor: e, resource: resource}
	err := d.run(ctx)
	result = d.classify(ctx, err)
	if d.live != nil {
		result.Uid = string(d.live.GetUID())
	}
	result.DroppedFields = droppedFields(d.warnings)
	return result
}

func (d *redeploy) run(ctx context.Context) error {
	if err := d.readLive(ctx); err != nil {
		return err
	}
	if d.executor.impersonation.Enabled {
		return errImpersonatedDeploy
	}

	if manifest := lastAppliedManifest(d.live); manifest != nil && d.isServed(ctx, manifest) {
		err := d.dryRun(ctx, manifest)
		if !hasInvalidFields(err) {
			return err
		}
		// The resource has changed irreversibly since the deploy, like an expanded volume claim. That fails for every
		// owner of the account, and hides the verdict of admission, so continue with the live resource.
	}
	return d.dryRun(ctx, liveManifest(d.live))
}

func (d *redeploy) readLive(ctx context.Context) error {
	client := d.executor.cluster.Client(ctx)
	client.EnableReadRetries()
	version := schema.GroupVersion{Group: d.resource.GetGroup(), Version: d.resource.GetVersion()}
	restClient, err := client.UnstructuredClient(version)
	if err != nil {
		return err
	}

	namespace := d.resource.GetNamespace()
	live := &unstructured.Unstructured{}
	err = restClient.Get().
		NamespaceIfScoped(namespace, namespace != "").
		Resource(d.resource.GetResource()).
		Name(d.resource.GetName()).
		Do(ctx).
		Into(live)
	if err != nil {
		return err
	}
	d.live = live
	return nil
}

// isServed reports whether the cluster still has the API version of a manifest.
func (d *redeploy) isServed(ctx context.Context, manifest *unstructured.Unstructured) bool {
	if manifest.GetAPIVersion() == d.live.GetAPIVersion() {
		return true
	}
	resource := manifest.GroupVersionKind().GroupVersion().WithResource(d.resource.GetResource())
	return d.executor.cluster.Client(ctx).IsServed(resource)
}

func (d *redeploy) dryRun(ctx context.Context, manifest *unstructured.Unstructured) (err error) {
	d.operation, err = newRedeployOperation(deployStrategyOf(d.live), manifest)
	if err != nil {
		return err
	}

	r := d.executor.newExecution(ctx, io.Discard)
	r.dryRun = true
	r.EnableDryRun()
	r.EnableReadRetries()
	err = r.dispatch(d.operation)
	d.warnings = r.Warnings()
	if apierrors.IsAlreadyExists(firstError(err)) {
		return nil // The API server looks for the name only after validation and admission.
	}
	return firstError(err)
}
