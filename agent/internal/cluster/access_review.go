package cluster

import (
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/fairlead/fairlead/internal/accessreport"
)

// This file decides which namespaces an access check reviews.

const (
	// maxSingleReviews is shared by an account's namespaces, but each namespace gets minSingleReviews.
	minSingleReviews, maxSingleReviews = 2, 8
	// maxUnlistedNamespaces limits the namespaces that are searched for the RoleBindings of an account that lists none.
	// Those without a RoleBinding take turns, maxIdleReviews in each check.
	maxUnlistedNamespaces, maxIdleReviews = 200, 5
)

var errNamespacesPending = errors.New("the namespaces have not been listed yet")

// accessReviewer reviews one list of permissions in an account's namespaces. Only one goroutine uses it.
type accessReviewer struct {
	cluster     *Cluster
	client      *accessClient
	permissions []permission
	// published holds the results of the last report, or nil.
	published accessreport.Results
	// boundNamespaces holds the unlisted namespaces that have ever granted more than the cluster-wide rules.
	boundNamespaces map[string]bool
	checkCount      int
}

// review returns the results of all namespaces. It sends no request for the namespaces in settled.
func (r *accessReviewer) review(ctx context.Context, settled accessreport.Results) (accessreport.Results, error) {
	listed := r.cluster.account.Namespaces
	query := scopeQuery{permissions: r.permissions, maxSingleReviews: maxSingleReviews,
		inherited: strings.Repeat(string(accessreport.Denied), len(r.permissions))}
	var err error
	if len(listed) != 1 { // Cluster-wide permissions need no review in each namespace.
		if query.inherited, err = r.client.reviewScope(ctx, accessreport.AllNamespaces, query); err != nil {
			return nil, err
		}
	}
	if len(listed) == 0 {
		return r.reviewUnlisted(ctx, query.inherited, settled)
	}

	query.maxSingleReviews = max(minSingleReviews, maxSingleReviews/len(listed))
	results := accessreport.Results{}
	for _, namespace := range listed[:min(len(listed), accessreport.MaxNamespaces)] {
		if letters, isSettled := settled[namespace]; isSettled {
			results[namespace] = letters
			continue
		}
		if results[namespace], err = r.client.reviewScope(ctx, namespace, query); err != nil {
			return nil, err
		}
	}
	return results, nil
}

// reviewUnlisted returns the results of an account that lists no namespaces. Such an account can read everywhere, but
// may deploy only where it has a RoleBinding.
func (r *accessReviewer) reviewUnlisted(ctx context.Context, clusterWide string,
	settled accessreport.Results) (accessreport.Results, error) {
	results := accessreport.Results{accessreport.AllNamespaces: clusterWide}
	firstWrite := slices.IndexFunc(r.permissions, func(p permission) bool { return p.verb == "patch" })
	if firstWrite < 0 || clusterWide[firstWrite] != accessreport.Denied {
		return results, nil
	}
	names, isLoaded := r.cluster.infoCollector.namespaceNames()
	if !isLoaded {
		return nil, errNamespacesPending
	}

	names = names[:min(len(names), maxUnlistedNamespaces)]
	turns := len(names)/maxIdleReviews + 1
	bound := map[string]bool{}
	for i, name := range names {
		isIdle := r.published[name] != "" && !r.boundNamespaces[name]
		letters := settled[name]
		if isIdle && i%turns != r.checkCount%turns {
			letters = clusterWide
		}
		if letters == "" {
			var err error
			if letters, err = r.reviewBindings(ctx, name, clusterWide); err != nil {
				return nil, err
			}
		}
		results[name] = letters
		if r.boundNamespaces[name] || letters != clusterWide {
			bound[name] = true
		}
	}
	r.boundNamespaces = bound
	return results, nil
}

// reviewBindings returns the results of an unlisted namespace. Deleting such a namespace is no loss of access.
func (r *accessReviewer) reviewBindings(ctx context.Context, name, clusterWide string) (string, error) {
	letters, err := r.client.reviewScope(ctx, name, scopeQuery{permissions: r.permissions, inherited: clusterWide})
	if err != nil || !r.boundNamespaces[name] || letters == r.published[name] {
		return letters, err
	}

	state, err := r.client.getNamespace(ctx, name)
	if isNotOffered(err) {
		return letters, nil
	}
	if state != namespaceActive {
		letters = strings.Repeat(string(accessreport.NotReviewed), len(letters))
	}
	return letters, err
}

// namespaceNames returns the sorted namespaces of the account. The caller must not modify them.
func (f *infoCollector) namespaceNames() (names []string, isLoaded bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.namespaces, !f.pendingFields["namespaces"]
}
