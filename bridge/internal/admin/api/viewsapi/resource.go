package viewsapi

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"connectrpc.com/connect"

	"github.com/fairlead/fairlead/bridge/internal/admin/api/respond"
	"github.com/fairlead/fairlead/bridge/internal/admin/apierror"
	"github.com/fairlead/fairlead/bridge/internal/admin/inventory"
	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/internal/reasoncode"
	"github.com/fairlead/fairlead/internal/truncate"
	"github.com/fairlead/fairlead/proto/cats"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
)

const (
	maxDependents    = 200
	maxMessageLength = 1000
)

// GetResource returns a pod or workload. It reads the resource from the cache, and related resources from the index.
func (v *ApplicationsHandler) GetResource(ctx context.Context,
	r *connect.Request[adminv1.GetResourceRequest]) (*connect.Response[adminv1.GetResourceResponse], error) {
	m := r.Msg
	selection, err := selectAccounts(ctx, m.GetAccount())
	if err := cmp.Or(validateRequiredText("account", m.GetAccount()), err,
		validateRequiredText("namespace", m.GetNamespace()), validateRequiredText("name", m.GetName())); err != nil {
		return nil, err
	}
	kind, isValid := inventory.ParseKind(m.GetKind())
	if !isValid {
		return nil, invalidArgumentf(
			"kind: invalid value %.40q: use pod, deployment, statefulSet, daemonSet, replicaSet, cronJob or job",
			m.GetKind())
	}
	key := cats.Key{Type: kind, Scope: m.GetNamespace(), Name: m.GetName()}
	row, err := v.readRow(ctx, m.GetAccount(), key)
	if err != nil {
		return nil, err
	}
	resource, manifest := inventory.Decode(key, row)
	view := v.Index.View(ctx, selection)
	assessor := v.newAssessor()
	account := inventory.NewAccount(m.GetAccount(), nil)
	account.IsPartial = true
	if len(view.Accounts) > 0 {
		account = view.Accounts[0]
	}
	assessed := assessor.Assess(account.With(resource))
	item, _ := assessed.Find(key)
	response := &adminv1.GetResourceResponse{Resource: itemToProto(item), Node: manifest.PodSpec().NodeName,
		Containers: containersToProto(manifest), Status: statusToProto(ctx, view, assessor)}
	response.Resource.Changed = respond.TimestampFromMillis(row.UpdatedAt)
	response.Dependents, response.TotalDependents = matchesToProto(assessed.Dependents(key, maxDependents))
	for _, c := range manifest.Status.Conditions {
		response.Conditions = append(response.Conditions, &adminv1.ResourceCondition{Type: c.Type, Status: c.Status,
			Reason: c.Reason, Message: truncate.Message(c.Message, maxMessageLength),
			Changed: timeToProto(c.LastTransitionTime)})
	}
	return connect.NewResponse(response), nil
}

func (v *ApplicationsHandler) readRow(ctx context.Context, account string, key cats.Key) (store.RowBody, error) {
	if id, err := v.Dialect.ID(key, account); err == nil { // A resource whose ID is too long has no row.
		rows, err := v.Cache.RowBodies(ctx, v.tableName(key.Type, false), []string{id})
		if err != nil {
			return store.RowBody{}, respond.Unavailable(err)
		}
		// Compare the ID again, because the database ignores case and permissions do not.
		if i := slices.IndexFunc(rows, func(row store.RowBody) bool { return row.ID == id }); i >= 0 {
			return rows[i], nil
		}
	}
	return store.RowBody{}, apierror.NotFound(reasoncode.ResourceNotFound,
		fmt.Errorf("%s is not in the cache of account %q; it may have been deleted", key, account))
}

func containersToProto(m *inventory.Manifest) (list []*adminv1.ResourceContainer) {
	spec, statuses := m.PodSpec(), slices.Concat(m.Status.InitContainerStatuses, m.Status.ContainerStatuses)
	for i, c := range slices.Concat(spec.InitContainers, spec.Containers) {
		container := &adminv1.ResourceContainer{Name: c.Name, Image: c.Image, Init: i < len(spec.InitContainers)}
		for _, s := range statuses {
			if s.Name == c.Name {
				container.ImageId, container.Ready, container.Restarts = s.ImageID, s.Ready, s.RestartCount
				container.State, container.LastState = describeState(s.State), describeState(s.LastState)
			}
		}
		list = append(list, container)
	}
	return list
}

func describeState(s inventory.ContainerState) string {
	var state, reason string
	switch {
	case s.Running != nil:
		state = "Running"
	case s.Waiting != nil:
		state, reason = "Waiting", s.Waiting.Reason
	case s.Terminated != nil:
		state, reason = fmt.Sprintf("Exited with code %d", s.Terminated.ExitCode), s.Terminated.Reason
	}
	if reason == "" {
		return state
	}
	return state + " (" + reason + ")"
}

// summaries holds the pods and workloads that GetApplication has read, by account.
type summaries map[string][]inventory.Resource

func keyOf(o *adminv1.CachedObject) cats.Key {
	return cats.Key{Type: cats.Type(o.GetKind()), Scope: o.GetNamespace(), Name: o.GetName()}
}

// add adds the row of o, if it is a pod or workload that the caller may see.
func (s summaries) add(ctx context.Context, o *adminv1.CachedObject, row store.RowBody) {
	if _, hasHealth := inventory.ParseKind(o.GetKind()); hasHealth && canView(ctx, o.GetAccount()) {
		resource, _ := inventory.Decode(keyOf(o), row)
		s[o.GetAccount()] = append(s[o.GetAccount()], resource)
	}
}

// setHealth sets the health of the objects that were added.
func (s summaries) setHealth(assessor inventory.Assessor, objects []*adminv1.CachedObject, isTruncated bool) {
	accounts := map[string]*inventory.AssessedAccount{}
	for name, resources := range s {
		account := inventory.NewAccount(name, resources)
		account.IsPartial = isTruncated
		accounts[name] = assessor.Assess(account)
	}
	for _, o := range objects {
		if account := accounts[o.GetAccount()]; account != nil {
			if item, found := account.Find(keyOf(o)); found {
				setHealth(o, item)
			}
		}
	}
}
