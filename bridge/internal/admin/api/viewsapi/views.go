// Package viewsapi serves the admin API procedures that show applications as they are in Clouddriver's tables, and
// therefore in Spinnaker.
//
// ListApplications and GetApplication start at an application's row and follow the links, as Clouddriver does. The
// fleet-wide procedures use package inventory. None of them queries a cluster, so an account with a disconnected agent
// shows its last known state.
package viewsapi

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"connectrpc.com/connect"
	"google.golang.org/protobuf/types/known/timestamppb"
	"k8s.io/utils/ptr"

	"github.com/fairlead/fairlead/bridge/internal/admin"
	"github.com/fairlead/fairlead/bridge/internal/admin/api/respond"
	"github.com/fairlead/fairlead/bridge/internal/admin/inventory"
	"github.com/fairlead/fairlead/bridge/internal/core/readiness"
	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/proto/cats"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
)

const (
	defaultPageSize = 100
	maxPageSize     = 1000
	// maxResources limits the resources that are returned for one application, because each row body is read.
	maxResources = 2000
)

// listedKinds are the kinds that GetApplication returns, in the order in which it reads them. Pods come last, because
// they are the most numerous. Pods have no link to their application. As in Clouddriver, they are found through their
// owners, whose kinds are in serverGroupKinds.
var (
	listedKinds = []cats.Type{"deployment", "statefulSet", "daemonSet", "replicaSet", "cronJob", "job", "service",
		"ingress", "networkPolicy", podKind}
	serverGroupKinds = []cats.Type{"statefulSet", "daemonSet", "replicaSet", "job"}
)

const podKind cats.Type = "pod"

// CacheReader reads Clouddriver's cache tables.
type CacheReader interface {
	LogicalIDs(ctx context.Context, rows store.LogicalIDFilter) ([]string, error)
	CachingAgentsByID(ctx context.Context, table string, ids []string) (map[string][]string, error)
	AccountOfCachingAgent(ctx context.Context, table, agent string, links bool) (string, error)
	LinkedIDs(ctx context.Context, table string, ids []string, relType, prefix string, limit int) ([]string, error)
	RowBodies(ctx context.Context, table string, ids []string) ([]store.RowBody, error)
}

// ApplicationsHandler serves the admin API procedures for applications.
type ApplicationsHandler struct {
	Cache CacheReader
	// TableNamespace is Clouddriver's sql.table-namespace.
	TableNamespace string
	// Dialect is the kind of Clouddriver's database.
	Dialect cats.Dialect
	Index   *inventory.Index
	// Staleness returns which of an account's rows may be outdated.
	Staleness func(account string) inventory.Staleness
	Policy    readiness.PolicyFunc
}

func (v *ApplicationsHandler) tableName(t cats.Type, links bool) string {
	return v.Dialect.TableName(v.TableNamespace, t, links)
}

// applicationID returns the ID of an application's rows. It ignores the error for an overlong ID, because such an
// application was never stored.
func applicationID(name string) string {
	id, _ := cats.Key{Type: cats.Applications, Name: name}.ID("")
	return id
}

// ListApplications returns a page of applications, each with its accounts.
func (v *ApplicationsHandler) ListApplications(ctx context.Context,
	r *connect.Request[adminv1.ListApplicationsRequest]) (*connect.Response[adminv1.ListApplicationsResponse], error) {
	m := r.Msg
	if m.GetLimit() > maxPageSize {
		return nil, connect.NewError(connect.CodeInvalidArgument,
			fmt.Errorf("limit: %d exceeds the maximum of %d", m.GetLimit(), maxPageSize))
	}
	limit := cmp.Or(int(m.GetLimit()), defaultPageSize)
	filter := v.applicationFilter()
	filter.Substring, filter.Account, filter.Limit = m.GetContains(), m.GetAccount(), limit+1
	if m.GetAfter() != "" {
		filter.AfterID = applicationID(m.GetAfter())
	}
	ids, err := v.listVisibleApplicationIDs(ctx, filter)
	if err != nil {
		return nil, respond.Unavailable(err)
	}
	response := &adminv1.ListApplicationsResponse{More: len(ids) > limit}
	ids = ids[:min(len(ids), limit)]
	writers, err := v.Cache.CachingAgentsByID(ctx, filter.Table, ids)
	if err != nil {
		return nil, respond.Unavailable(err)
	}
	accountsByAgent := map[string]string{}
	for _, id := range ids {
		_, key, err := cats.ParseID(id)
		if err != nil {
			continue // The row belongs to another provider.
		}
		accounts, err := v.findAccounts(ctx, writers[id], accountsByAgent)
		if err != nil {
			return nil, respond.Unavailable(err)
		}
		response.Applications = append(response.Applications, &adminv1.Application{Name: key.Name, Accounts: accounts})
	}
	return connect.NewResponse(response), nil
}

// findAccounts returns the sorted, visible accounts of Clouddriver's caching agents. For example,
// "prod/KubernetesCoreCachingAgent[1/1]" yields "prod". A shortened name requires a query, so the results are kept in
// accountsByAgent.
func (v *ApplicationsHandler) findAccounts(ctx context.Context, agents []string,
	accountsByAgent map[string]string) (accounts []string, err error) {
	visibility := admin.VisibilityFromContext(ctx)
	for _, agent := range agents {
		account, known := accountsByAgent[agent]
		if !known {
			account, err = v.Cache.AccountOfCachingAgent(ctx, v.tableName(cats.Clusters, false), agent, false)
			if err != nil {
				return nil, err
			}
			accountsByAgent[agent] = account
		}
		if account != "" && visibility.Includes(account) {
			accounts = append(accounts, account)
		}
	}
	slices.Sort(accounts)
	return slices.Compact(accounts), nil
}

// GetApplication returns the cached resources of an application.
func (v *ApplicationsHandler) GetApplication(ctx context.Context,
	r *connect.Request[adminv1.GetApplicationRequest]) (*connect.Response[adminv1.GetApplicationResponse], error) {
	if r.Msg.GetName() == "" {
		return nil, connect.NewError(connect.CodeInvalidArgument, errors.New("name: must not be empty"))
	}
	response, read := &adminv1.GetApplicationResponse{}, summaries{}
	members := map[cats.Type][]string{cats.Applications: {applicationID(r.Msg.GetName())}}
	for _, kind := range listedKinds {
		prefix := "kubernetes.v2:infrastructure:" + string(kind) + ":"
		if r.Msg.GetAccount() != "" {
			prefix += cats.IDPart(r.Msg.GetAccount()) + ":"
		}
		remaining := maxResources - len(response.Objects)
		owners := []cats.Type{cats.Applications}
		if kind == podKind {
			owners = serverGroupKinds
		}
		var ids []string
		for _, owner := range owners {
			linked, err := v.listVisibleLinks(ctx, owner, members[owner], kind, prefix, remaining)
			if err != nil {
				return nil, respond.Unavailable(err)
			}
			ids = append(ids, linked...)
		}
		if len(ids) > remaining {
			response.More, ids = true, ids[:remaining]
		}
		members[kind] = ids
		rows, err := v.Cache.RowBodies(ctx, v.tableName(kind, false), ids)
		if err != nil {
			return nil, respond.Unavailable(err)
		}
		for _, row := range rows {
			if o := decodeResource(row); o != nil {
				response.Objects = append(response.Objects, o)
				read.add(ctx, o, row)
			}
		}
	}
	read.setHealth(v.newAssessor(), response.Objects, response.More)
	kindOrder := func(o *adminv1.CachedObject) int { return slices.Index(listedKinds, cats.Type(o.GetKind())) }
	slices.SortFunc(response.Objects, func(a, b *adminv1.CachedObject) int {
		return cmp.Or(strings.Compare(a.GetAccount(), b.GetAccount()), kindOrder(a)-kindOrder(b),
			strings.Compare(a.GetNamespace(), b.GetNamespace()), strings.Compare(a.GetName(), b.GetName()))
	})
	return connect.NewResponse(response), nil
}

// decodeResource converts a row to its API message. It returns nil if the row's ID cannot be parsed.
func decodeResource(row store.RowBody) *adminv1.CachedObject {
	account, key, err := cats.ParseID(row.ID)
	if err != nil {
		return nil
	}
	o := &adminv1.CachedObject{
		Account:   account,
		Group:     string(key.Type.SpinnakerKind()),
		Kind:      string(key.Type),
		Namespace: key.Scope,
		Name:      key.Name,
		Changed:   respond.TimestampFromMillis(row.UpdatedAt),
	}
	var b inventory.RowBody[inventory.Manifest]
	// A row can contain anything. If its body cannot be decoded, return the resource without details.
	if inventory.UnmarshalRow(row.Body, &b) != nil {
		return o
	}
	manifest := b.Attributes.Manifest
	o.Cluster = b.Attributes.Moniker.Cluster
	if created := manifest.Metadata.CreationTimestamp; !created.IsZero() {
		o.Created = timestamppb.New(created)
	}
	for _, owner := range manifest.Metadata.OwnerReferences {
		if owner.Controller {
			o.Owner = string(cats.TypeOf(owner.APIVersion, owner.Kind)) + " " + owner.Name
		}
	}
	count := func(desired, ready uint32) { o.Counted, o.Wanted, o.Ready = true, desired, ready }
	switch key.Type {
	case "deployment", "statefulSet", "replicaSet":
		desired := ptr.Deref(manifest.Spec.Replicas, 1)
		count(desired, manifest.Status.ReadyReplicas)
	case "daemonSet":
		count(manifest.Status.DesiredNumberScheduled, manifest.Status.NumberReady)
	case "job":
		desired := ptr.Deref(manifest.Spec.Completions, 1)
		count(desired, manifest.Status.Succeeded)
	case "service":
		o.Phase = manifest.Spec.Type
	case podKind:
		// A pod counts as one replica. Like a job, it is also ready once it has succeeded.
		o.Phase = manifest.Status.Phase
		count(1, 0)
		isReady := func(c inventory.Condition) bool { return c.Type == "Ready" && c.Status == "True" }
		if o.Phase == "Succeeded" || slices.ContainsFunc(manifest.Status.Conditions, isReady) {
			o.Ready = 1
		}
	}
	return o
}
