package cluster

import (
	"context"
	"slices"

	apierrors "k8s.io/apimachinery/pkg/api/errors"

	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// maxNamespaceGets is the number of namespaces above which one list is cheaper than a request for each.
const maxNamespaceGets = 10

const namespacesPath = "/api/v1/namespaces"

type namespaceState int

const (
	namespaceMissing namespaceState = iota
	namespaceActive
	namespaceTerminating
)

type namespaceMetadata struct {
	Metadata struct{ Name, DeletionTimestamp string }
}

func (n namespaceMetadata) state() namespaceState {
	if n.Metadata.DeletionTimestamp != "" {
		return namespaceTerminating
	}
	return namespaceActive
}

// checkNamespaces returns a report with the state of the namespaces that an account lists.
func (c *accessClient) checkNamespaces(ctx context.Context, names []string) (*linkv1.AccessReport, error) {
	states, err := c.readNamespaces(ctx, names)
	if isNotOffered(err) { // A namespace takes its RoleBindings with it, so the reviews still notice a deletion.
		return &linkv1.AccessReport{}, nil
	}
	if err != nil {
		return nil, err
	}

	report := &linkv1.AccessReport{NamespacesChecked: true}
	for _, name := range slices.Sorted(slices.Values(names)) {
		switch states[name] {
		case namespaceMissing:
			report.MissingNamespaces = append(report.MissingNamespaces, name)
		case namespaceTerminating:
			report.TerminatingNamespaces = append(report.TerminatingNamespaces, name)
		}
	}
	return report, nil
}

func (c *accessClient) readNamespaces(ctx context.Context, names []string) (map[string]namespaceState, error) {
	if len(names) > maxNamespaceGets {
		return c.listNamespaces(ctx)
	}
	if len(names) == 0 { // Read a namespace anyway, because reviews succeed even while etcd hangs.
		names = []string{identityNamespace}
	}

	states := map[string]namespaceState{}
	for _, name := range names {
		state, err := c.getNamespace(ctx, name)
		if err != nil {
			return nil, err
		}
		states[name] = state
	}
	return states, nil
}

func (c *accessClient) getNamespace(ctx context.Context, name string) (namespaceState, error) {
	var namespace namespaceMetadata
	err := c.send(ctx, c.rest.Get().AbsPath(namespacesPath, name), &namespace)
	if apierrors.IsNotFound(err) && isAPIServerStatus(err) {
		return namespaceMissing, nil
	}
	return namespace.state(), err
}

func (c *accessClient) listNamespaces(ctx context.Context) (map[string]namespaceState, error) {
	var list struct{ Items []namespaceMetadata }
	request := c.rest.Get().AbsPath(namespacesPath).SetHeader("Accept", acceptMetadataList+",application/json")
	if err := c.send(ctx, request, &list); err != nil {
		return nil, err
	}

	states := map[string]namespaceState{}
	for _, namespace := range list.Items {
		states[namespace.Metadata.Name] = namespace.state()
	}
	return states, nil
}
