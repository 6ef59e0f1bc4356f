package execute

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/watch"
	"k8s.io/cli-runtime/pkg/resource"

	"github.com/fairlead/fairlead/internal/backoff"
)

var propagationPolicies = map[string]metav1.DeletionPropagation{
	"": metav1.DeletePropagationBackground, "background": metav1.DeletePropagationBackground,
	"foreground": metav1.DeletePropagationForeground, "orphan": metav1.DeletePropagationOrphan,
}

// pendingDeletion is a resource whose deletion was accepted.
type pendingDeletion struct {
	info *resource.Info
	// uid is the UID of the deleted resource, or "" if the API server did not return a UID.
	uid types.UID
}

// delete deletes a resource by name, or all resources that match a selector, and optionally waits until they are gone.
func (r *execution) delete(op *linkv1.Delete) error {
	mapping, err := r.ResolveKind(op.GetKind())
	if err != nil {
		return err
	}
	policy, ok := propagationPolicies[strings.ToLower(op.GetCascade())]
	if !ok {
		return fmt.Errorf(`invalid cascade value (%s). Must be "background", "foreground", or "orphan"`,
			op.GetCascade())
	}
	options := metav1.DeleteOptions{PropagationPolicy: &policy}
	if grace := op.GetGracePeriodSeconds(); grace >= 0 {
		options.GracePeriodSeconds = &grace
	}
	if op.GetUid() != "" {
		options.Preconditions = metav1.NewUIDPreconditions(op.GetUid())
	}
	if version := op.GetResourceVersion(); version != "" {
		options.Preconditions = cmp.Or(options.Preconditions, &metav1.Preconditions{})
		options.Preconditions.ResourceVersion = &version
	}
	infos, err := r.resourcesToDelete(op, mapping)
	if err != nil {
		return err
	}
	var pending []pendingDeletion
	var errs []error
	for _, info := range infos {
		uid, err := r.deleteOne(info, options)
		switch {
		case apierrors.IsNotFound(err) && !isPathNotFound(err) && op.GetIgnoreNotFound():
		case err != nil:
			errs = append(errs, err)
		default:
			pending = append(pending, pendingDeletion{info, uid})
			r.effects = append(r.effects, deletionEffect(info))
		}
	}
	if err := aggregateErrors(errs); err != nil {
		return err // Like kubectl, report failures without waiting.
	}
	if !op.GetWait() || r.dryRun {
		return nil
	}
	for _, d := range pending {
		err := r.waitForDeletion(d)
		if apierrors.IsForbidden(err) || apierrors.IsMethodNotSupported(err) {
			// The account may delete the resource but not read it. Skip the wait, because the deletion was accepted.
			continue
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// resourcesToDelete returns the resources that op selects, in the API server's order.
func (r *execution) resourcesToDelete(op *linkv1.Delete, mapping *meta.RESTMapping) ([]*resource.Info, error) {
	client, err := r.UnstructuredClient(mapping.GroupVersionKind.GroupVersion())
	if err != nil {
		return nil, err
	}
	if op.GetName() == "" && strings.TrimSpace(op.GetLabelSelector()) == "" {
		return nil, errors.New("resource(s) were provided, but no name was specified")
	}
	namespace := r.namespaceFor(mapping, op.GetNamespace())
	if mapping.Scope.Name() != meta.RESTScopeNameNamespace && op.GetNamespace() != "" {
		r.Warn("deleting cluster-scoped resources, not scoped to the provided namespace")
	}
	if op.GetName() != "" {
		return []*resource.Info{{Client: client, Mapping: mapping, Namespace: namespace, Name: op.GetName()}}, nil
	}
	var infos []*resource.Info
	selected := &linkv1.List{Namespace: op.GetNamespace(), LabelSelector: op.GetLabelSelector()}
	err = r.listKind(mapping, selected, func(object map[string]any) error {
		u := &unstructured.Unstructured{Object: object}
		infos = append(infos, &resource.Info{
			Client:    client,
			Mapping:   mapping,
			Namespace: u.GetNamespace(),
			Name:      u.GetName(),
		})
		return nil
	})
	return infos, err
}

func (r *execution) deleteOne(info *resource.Info, options metav1.DeleteOptions) (types.UID, error) {
	response, err := resource.NewHelper(info.Client, info.Mapping).DeleteWithOptions(info.Namespace, info.Name,
		&options)
	if err != nil {
		return "", err
	}
	if status, ok := response.(*metav1.Status); ok {
		if status.Details != nil {
			return status.Details.UID, nil
		}
		return "", nil
	}
	return uidOf(response), nil
}

func uidOf(object runtime.Object) types.UID {
	if m, err := meta.Accessor(object); err == nil {
		return m.GetUID()
	}
	return ""
}

// deletionEffect returns a linkv1.Effect with the data for kubectl's result line about a deleted resource.
func deletionEffect(info *resource.Info) *linkv1.Effect {
	kind := info.Mapping.GroupVersionKind
	name := strings.ToLower(kind.Kind)
	if kind.Group != "" {
		name += "." + kind.Group
	}
	return &linkv1.Effect{Resource: name, Name: info.Name, Namespace: info.Namespace, Verb: "deleted"}
}

const (
	// watchRetryDelay is the delay before a failed watch is retried.
	watchRetryDelay = time.Second
	// forbiddenGracePeriod is how long waitForDeletion retries after 403 responses if it could read the resource
	// before. A restarting API server forbids requests until it has loaded its RBAC roles.
	forbiddenGracePeriod = 20 * time.Second
)

// waitForDeletion blocks until the resource is deleted or replaced by a new resource with the same name. It keeps
// waiting while the API server restarts, because the deletion was already accepted.
func (r *execution) waitForDeletion(d pendingDeletion) error {
	helper := resource.NewHelper(d.info.Client, d.info.Mapping)
	lastReadAt := time.Now() // lastReadAt is the time of the last successful read.
	for wasReadable := false; ; {
		object, err := helper.Get(d.info.Namespace, d.info.Name)
		switch {
		case apierrors.IsNotFound(err):
			return nil
		case r.ctx.Err() != nil:
			return context.Cause(r.ctx)
		case (apierrors.IsForbidden(err) || apierrors.IsMethodNotSupported(err)) &&
			(!wasReadable || time.Since(lastReadAt) > forbiddenGracePeriod), apierrors.IsUnauthorized(err):
			return err // Stop waiting. The deleted resource may have been the one that granted read access.
		case err != nil:
			if err := backoff.Sleep(r.ctx, watchRetryDelay); err != nil {
				return err
			}
			continue
		case d.uid != "" && uidOf(object) != d.uid:
			return nil
		}
		wasReadable, lastReadAt = true, time.Now()
		// Ignore a watch error. If the account may not watch the resource, this loop polls it instead.
		deleted, _ := r.watchForDeletion(d, object)
		switch {
		case deleted:
			return nil
		case r.ctx.Err() != nil:
			return context.Cause(r.ctx)
		}
		if err := backoff.Sleep(r.ctx, watchRetryDelay); err != nil {
			return err
		}
	}
}

// watchForDeletion watches from object's resource version and reports whether the resource was deleted. If it returns
// false without an error, the watch ended and the caller must read the resource again.
func (r *execution) watchForDeletion(d pendingDeletion, object runtime.Object) (bool, error) {
	m, err := meta.Accessor(object)
	if err != nil {
		return false, err
	}
	w, err := r.watchObject(r.ctx, d.info, m.GetResourceVersion())
	if err != nil {
		return false, err
	}
	defer w.Stop()
	for {
		select {
		case <-r.ctx.Done():
			return false, context.Cause(r.ctx)
		case e, open := <-w.ResultChan():
			switch {
			case !open || e.Type == watch.Error:
				return false, nil
			case e.Type == watch.Deleted:
				return true, nil
			case d.uid != "" && uidOf(e.Object) != d.uid:
				return true, nil
			}
		}
	}
}
