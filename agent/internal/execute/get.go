package execute

import (
	"errors"
	"fmt"
	"io"
	"slices"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/cli-runtime/pkg/resource"
	"k8s.io/client-go/restmapper"

	"github.com/fairlead/fairlead/agent/internal/cluster"
	"github.com/fairlead/fairlead/agent/internal/cluster/kubejson"
	"github.com/fairlead/fairlead/internal/cachefields"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

func (r *execution) get(op *linkv1.Get) error {
	mapping, err := r.ResolveKind(op.GetKind())
	if err != nil {
		return err
	}
	client, err := r.UnstructuredClient(mapping.GroupVersionKind.GroupVersion())
	if err != nil {
		return err
	}
	info := &resource.Info{
		Client:    client,
		Mapping:   mapping,
		Namespace: r.namespaceFor(mapping, op.GetNamespace()),
		Name:      op.GetName(),
	}
	err = info.Get() // If the namespace does not exist, info.Get reports the missing namespace.
	version := op.GetWaitAfterVersion()
	if err == nil && op.GetWaitMs() > 0 && version != "" && info.ResourceVersion == version {
		err = r.awaitNextVersion(info, waitTimeoutForGet(op))
	}
	if apierrors.IsNotFound(err) && version != "" && mapping.Resource.GroupResource().String() == "jobs.batch" {
		info.Object, err = r.findFinishedJob(info, version, err)
	}
	if err != nil {
		return err
	}
	r.keepManagedFields = op.GetManagedFields()
	if u, ok := info.Object.(*unstructured.Unstructured); ok {
		restoreLastApplied(u.Object)
		if op.GetDiagnose() {
			r.diagnose(u.Object, info.Namespace, op.GetLogLines())
		}
	}
	return r.printObject(info.Object)
}

// isPathNotFound reports whether err is a 404 for the API path rather than for the resource.
func isPathNotFound(err error) bool {
	if !apierrors.IsNotFound(err) {
		return false
	}
	var status apierrors.APIStatus
	if !errors.As(err, &status) || status.Status().Details == nil {
		return false
	}
	return slices.ContainsFunc(status.Status().Details.Causes, func(c metav1.StatusCause) bool {
		return c.Type == metav1.CauseTypeUnexpectedServerResponse
	})
}

// namespaceFor returns the namespace to use for mapping, or "" for cluster-scoped kinds.
func (r *execution) namespaceFor(mapping *meta.RESTMapping, namespace string) string {
	if mapping.Scope.Name() != meta.RESTScopeNameNamespace {
		return ""
	}
	return r.namespaceOrDefault(namespace)
}

// listPageSize is the default of kubectl's --chunk-size.
const listPageSize = 500

// list streams the resources of all kinds as one v1 List, in the requested order. Like kubectl, it continues after a
// kind fails, so the output can be partial when it returns an error.
func (r *execution) list(op *linkv1.List) error {
	mappings, err := r.resolveKinds(op.GetKinds())
	if err != nil {
		return err
	}
	writer := &listWriter{output: r.output, metadataJSON: `{"resourceVersion":""}`}
	var errs []error
	for _, m := range mappings {
		err := r.listKind(m, op, writer.writeWithLastApplied)
		var outputErr *outputError
		if r.ctx.Err() != nil || errors.As(err, &outputErr) {
			return err
		}
		if err != nil {
			errs = append(errs, err)
		}
	}
	if err := writer.finish(); err != nil {
		return err
	}
	return aggregateErrors(errs)
}

func (r *execution) listKind(mapping *meta.RESTMapping, op *linkv1.List, onItem func(map[string]any) error) error {
	options := metav1.ListOptions{
		LabelSelector: op.GetLabelSelector(),
		FieldSelector: op.GetFieldSelector(),
		Limit:         listPageSize,
	}
	client, err := r.UnstructuredClient(mapping.GroupVersionKind.GroupVersion())
	if err != nil {
		return err
	}
	fields := cachefields.Everything()
	if op.GetPoll() && r.cacheFields == cachefields.Reduced {
		fields = r.cacheFields.Select(mapping.GroupVersionKind.GroupKind()).Sent
	}
	for {
		body, err := client.Get().
			NamespaceIfScoped(r.namespaceFor(mapping, op.GetNamespace()),
				mapping.Scope.Name() == meta.RESTScopeNameNamespace).
			Resource(mapping.Resource.Resource).
			VersionedParams(&options, metav1.ParameterCodec).
			Stream(r.ctx)
		if err != nil {
			return resource.EnhanceListError(err, options, mapping.Resource.String())
		}
		page, err := readPage(body, mapping.GroupVersionKind, fields, onItem)
		if err != nil {
			return err
		}
		if page.ContinueToken == "" {
			return nil
		}
		options.Continue = page.ContinueToken
	}
}

func readPage(body io.ReadCloser, kind schema.GroupVersionKind, fields *cachefields.Mask,
	onItem func(map[string]any) error) (kubejson.Page, error) {
	defer func() { _ = body.Close() }()
	return kubejson.ReadList(body, func(raw []byte) error {
		object, err := kubejson.DecodeItem(raw, kind, fields)
		if err != nil {
			return err
		}
		return onItem(object)
	})
}

// resolveKinds resolves kinds and categories such as "all", in order and without duplicates.
func (r *execution) resolveKinds(kindNames []string) ([]*meta.RESTMapping, error) {
	var mappings []*meta.RESTMapping
	seen := map[schema.GroupVersionKind]bool{}
	for _, kindName := range kindNames {
		resolved, err := r.resolveKindOrCategory(kindName)
		if err != nil {
			return nil, err
		}
		for _, m := range resolved {
			if !seen[m.GroupVersionKind] {
				seen[m.GroupVersionKind] = true
				mappings = append(mappings, m)
			}
		}
	}
	if len(mappings) == 0 {
		return nil, fmt.Errorf("you must specify the type of resource to get")
	}
	return mappings, nil
}

// resolveKindOrCategory returns the kinds in the category name, or else the kind with that name.
func (r *execution) resolveKindOrCategory(name string) ([]*meta.RESTMapping, error) {
	// Resolve the name first, because that refreshes the discovery from which the categories are read.
	mapping, kindErr := r.ResolveKind(name)
	if kindErr != nil && !errors.As(kindErr, new(*cluster.UnknownKindError)) {
		return nil, kindErr
	}
	discovery, err := r.ToDiscoveryClient()
	if err != nil {
		return nil, err
	}
	resources, isCategory := restmapper.NewDiscoveryCategoryExpander(discovery).Expand(name)
	if !isCategory {
		return []*meta.RESTMapping{mapping}, kindErr
	}
	mappings := make([]*meta.RESTMapping, len(resources))
	for i, resource := range resources {
		if mappings[i], err = r.ResolveKind(resource.String()); err != nil {
			return nil, err
		}
	}
	return mappings, nil
}
